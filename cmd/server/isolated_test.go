package server_test

import (
	"bufio"
	"net"
	"net/netip"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/bench/sim/memnet"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
)

func TestIsolatedNodeHasACatalog(t *testing.T) {
	t.Parallel()
	c := servertest.Dial(t, servertest.Start(t))
	c.Expect("MULTI", "+OK")
	c.Expect("CONFIG SET timeout 70", "+QUEUED")
	c.Expect("CONFIG GET timeout", "+QUEUED")
	c.Expect("EXEC", `[+OK ["timeout" "0"]]`) // docs/compatibility.md lists this difference.
	c.Expect("CONFIG GET timeout", `["timeout" "70"]`)
	c.Expect("TROUPE UNSET timeout", "+OK")
	c.Expect("CONFIG GET timeout", `["timeout" "0"]`)
	c.Expect("TROUPE KEY-PATTERN ADD bull:*:", "+OK")
}

// A node that applies the catalog late must not drop a script that was cached after the reply to SCRIPT FLUSH.
func TestScriptSurvivesEarlierFlush(t *testing.T) {
	t.Parallel()
	c := servertest.Dial(t, servertest.Start(t, func(cfg *server.Config) {
		cfg.Test.BeforeTopology = func() { time.Sleep(10 * time.Millisecond) }
	}))
	c.Expect("SCRIPT LOAD return(1)", strconv.Quote(sha("return(1)")))
	c.Expect("SCRIPT FLUSH", "+OK")
	c.Expect("EVAL return(2) 0", ":2")
	c.Expect("CONFIG SET timeout 70", "+OK") // This waits for the node to catch up.
	c.Expect("EVALSHA "+sha("return(2)")+" 0", ":2")
}

// countingNetwork counts the ports that are opened.
type countingNetwork struct {
	network.Network
	ports atomic.Int32
}

func (n *countingNetwork) Listen(protocol, address string) (net.Listener, error) {
	n.ports.Add(1)
	return n.Network.Listen(protocol, address)
}

func (n *countingNetwork) ListenPacket(address string) (net.PacketConn, error) {
	n.ports.Add(1)
	return n.Network.ListenPacket(address)
}

// An isolated node waits for no timer to start or stop, opens only its client ports, and serves right after a pause.
func TestIsolatedNodeNeedsNoOtherNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := memnet.New(1, time.Millisecond).AddHost(netip.MustParseAddr("127.77.0.1")).Start()
		counted, sim, began := &countingNetwork{Network: host}, clock.NewSimulated("boot"), time.Now()
		node := servertest.Start(t, func(cfg *server.Config) {
			cfg.Network, cfg.Portable, cfg.Clock = counted, true, sim.Clock()
			cfg.Bind, cfg.Port, cfg.ClusterModePort = "0.0.0.0", 6379, 6380
		})
		// The third port only tests the bind address, and is closed at once.
		if took, ports := time.Since(began), counted.ports.Load(); took != 0 || ports != 3 {
			t.Errorf("the start took %v of simulated time and opened %d ports, want 0s and 3", took, ports)
		}
		conn, err := host.Dial(t.Context(), "127.77.0.1:6380")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		c := &servertest.Client{T: t, Conn: conn, Reader: bufio.NewReader(conn)}
		c.Match("CLUSTER SLOTS", `"127.77.0.1" :6380`)
		time.Sleep(time.Second)
		sim.Pause()
		time.Sleep(10 * time.Second)
		sim.Resume()
		for range 100 {
			c.Expect("SET k v", "+OK")
			c.Match("CLUSTER INFO", "cluster_state:ok")
			time.Sleep(10 * time.Millisecond)
		}
		began = time.Now()
		node.Shutdown(false)
		<-node.Done()
		if took := time.Since(began); took != 0 {
			t.Errorf("the shutdown took %v of simulated time", took)
		}
	})
}
