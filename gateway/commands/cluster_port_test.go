package commands_test

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/freeport"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
)

// expectMode checks that the port at addr reports cluster mode if cluster is true, and standalone mode otherwise.
func expectMode(t *testing.T, addr *net.TCPAddr, cluster bool) {
	t.Helper()
	enabled, mode, configValue := "0", "standalone", "no"
	if cluster {
		enabled, mode, configValue = "1", "cluster", "yes"
	}
	c := servertest.DialAt(t, addr)
	c.ExpectInfo("cluster_enabled", enabled)
	c.ExpectInfo("redis_mode", mode)
	c.ExpectInfo("tcp_port", strconv.Itoa(addr.Port))
	c.Match("HELLO 2", `"mode" "`+mode+`"`)
	c.Expect("CONFIG GET cluster-enabled", `["cluster-enabled" "`+configValue+`"]`)
	c.Expect("CONFIG GET port", fmt.Sprintf(`["port" "%d"]`, addr.Port))
}

// The main port acts as a standalone Redis server, and the cluster-mode port as a Redis Cluster node.
func TestPorts(t *testing.T) {
	node := servertest.Start(t)
	expectMode(t, node.Addr(), false)
	expectMode(t, node.ClusterModeAddr(), true)
	servertest.DialAt(t, node.Addr()).ExpectInfo("troupe_cluster_mode_port", strconv.Itoa(node.ClusterModeAddr().Port))
}

// With cluster-enabled, the main port is in cluster mode, and a second port is opened only if one is configured.
func TestClusterEnabled(t *testing.T) {
	node := servertest.Start(t, func(c *server.Config) { c.ClusterEnabled = true })
	expectMode(t, node.Addr(), true)
	if node.ClusterModeAddr() != node.Addr() {
		t.Errorf("a separate cluster-mode port %v was opened in addition to %v", node.ClusterModeAddr(), node.Addr())
	}
	ports, err := freeport.Find(1)
	if err != nil {
		t.Fatal(err)
	}
	node = servertest.Start(t, func(c *server.Config) { c.ClusterEnabled, c.ClusterModePort = true, ports[0] })
	expectMode(t, node.Addr(), true)
	expectMode(t, node.ClusterModeAddr(), true)
	if node.ClusterModeAddr().Port != ports[0] {
		t.Errorf("the cluster-mode address is %v, want port %d", node.ClusterModeAddr(), ports[0])
	}
}

// If the cluster-mode port is in use, the startup error names the flag to change.
func TestClusterModePortInUse(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	cfg := server.DefaultConfig()
	cfg.Port, cfg.ClusterModePort = 0, l.Addr().(*net.TCPAddr).Port
	node, err := server.Start(cfg)
	if err == nil {
		node.Stop()
		t.Fatal("the node started although its cluster-mode port is in use")
	}
	if want := fmt.Sprintf("--cluster-mode-port %d: port is already in use",
		cfg.ClusterModePort); !strings.Contains(err.Error(), want) {
		t.Errorf("got error %v, want it to contain %s", err, want)
	}
}

// The password and maxclients apply across both client ports.
func TestPortsShareLimits(t *testing.T) {
	node := servertest.Start(t, func(c *server.Config) { c.MaxClients, c.RequirePass = 2, "secret" })
	plain, clusterMode := servertest.DialAt(t, node.Addr()), servertest.DialAt(t, node.ClusterModeAddr())
	for _, c := range []*servertest.Client{plain, clusterMode} {
		c.Match("GET k", "^-NOAUTH")
		c.Expect("AUTH secret", "+OK")
	}
	if list := plain.Do("CLIENT LIST"); strings.Count(list, "id=") != 2 {
		t.Errorf("CLIENT LIST does not show both clients: %s", list)
	}
	for _, addr := range []net.Addr{node.Addr(), node.ClusterModeAddr()} {
		if got := servertest.DialAt(t, addr).Read(); got != "-ERR max number of clients reached" {
			t.Errorf("a third client at %v was not rejected: %s", addr, got)
		}
	}
}
