package commands_test

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/freeport"
	"github.com/troupedb/troupe/cmd/server"
)

// expectMode checks what a node says of itself at a port.
func expectMode(t *testing.T, at *net.TCPAddr, cluster bool) {
	t.Helper()
	enabled, mode, confirmed := "0", "standalone", "no"
	if cluster {
		enabled, mode, confirmed = "1", "cluster", "yes"
	}
	c := dialAt(t, at)
	c.expectInfo("cluster_enabled", enabled)
	c.expectInfo("redis_mode", mode)
	c.expectInfo("tcp_port", strconv.Itoa(at.Port))
	c.match("HELLO 2", `"mode" "`+mode+`"`)
	c.expect("CONFIG GET cluster-enabled", `["cluster-enabled" "`+confirmed+`"]`)
	c.expect("CONFIG GET port", fmt.Sprintf(`["port" "%d"]`, at.Port))
}

// TestPorts: one port of a redis-server, one of a Redis Cluster.
func TestPorts(t *testing.T) {
	g := startNode(t)
	expectMode(t, g.Addr(), false)
	expectMode(t, g.ClusterModeAddr(), true)
	dialAt(t, g.Addr()).expectInfo("troupe_cluster_mode_port", strconv.Itoa(g.ClusterModeAddr().Port))
}

// TestClusterEnabled: Redis's own directive makes the plain port one of a Redis Cluster,
// so that a second one is opened only if it is asked for.
func TestClusterEnabled(t *testing.T) {
	g := startNode(t, func(c *server.Config) { c.ClusterEnabled = true })
	expectMode(t, g.Addr(), true)
	if g.ClusterModeAddr() != g.Addr() {
		t.Errorf("another port, %v, beside %v", g.ClusterModeAddr(), g.Addr())
	}
	free, err := freeport.Find(1)
	if err != nil {
		t.Fatal(err)
	}
	g = startNode(t, func(c *server.Config) { c.ClusterEnabled, c.ClusterModePort = true, free[0] })
	expectMode(t, g.Addr(), true)
	expectMode(t, g.ClusterModeAddr(), true)
	if g.ClusterModeAddr().Port != free[0] {
		t.Errorf("at %v, not at port %d", g.ClusterModeAddr(), free[0])
	}
}

// TestSlotsPortTaken: the error names the flag and the cure.
func TestClusterModePortInUse(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	cfg := server.DefaultConfig()
	cfg.Port, cfg.ClusterModePort = 0, l.Addr().(*net.TCPAddr).Port
	g, err := server.Start(cfg)
	if err == nil {
		g.Stop()
		t.Fatal("it has started")
	}
	if want := fmt.Sprintf("--cluster-mode-port %d: this port is taken", cfg.ClusterModePort); !strings.Contains(err.Error(), want) {
		t.Errorf("%v, want %s", err, want)
	}
}

// TestPortsShareLimits: what holds for clients holds at both ports.
func TestPortsShareLimits(t *testing.T) {
	g := startNode(t, func(c *server.Config) { c.MaxClients, c.RequirePass = 2, "secret" })
	plain, slots := dialAt(t, g.Addr()), dialAt(t, g.ClusterModeAddr())
	for _, c := range []*client{plain, slots} {
		c.match("GET k", "^-NOAUTH")
		c.expect("AUTH secret", "+OK")
	}
	if list := plain.do("CLIENT LIST"); strings.Count(list, "id=") != 2 {
		t.Errorf("not both clients: %s", list)
	}
	for _, at := range []net.Addr{g.Addr(), g.ClusterModeAddr()} {
		if got := dialAt(t, at).read(); got != "-ERR max number of clients reached" {
			t.Errorf("a third client at %v: %s", at, got)
		}
	}
}
