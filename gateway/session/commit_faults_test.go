package session_test

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
)

// setState changes a node's state in the topology. Only the nodes listed in observers apply the new topology.
func (tc *testCluster) setState(node int, state topology.State, observers ...int) {
	tc.changeTopology(func(topo *topology.Topology) { topo.Members[node].State = state })
	for _, i := range observers {
		tc.applyTopology(i)
	}
}

// anyLocked reports whether a key of the given shard on the given node is locked.
func (tc *testCluster) anyLocked(node, shardIndex int) bool {
	locked := make(chan bool)
	tc.nodes[node].Coordinator.Shards.Get(shardIndex).TestingSend(func(e *engine.Engine) { locked <- e.AnyLocked() })
	return <-locked
}

// awaitValue waits until key is no longer locked by an in-doubt transaction, and returns its value.
func (tc *testCluster) awaitValue(c *rawClient, key string) (value string) {
	tc.t.Helper()
	tc.await("the value of "+key, func() bool { value = c.do("GET", key); return value[0] != '-' })
	return value
}

// When a script ignores a command's reply, the command is postponed until its participant prepares. If the command then
// fails and the coordinator is lost, the participants must not commit the rest of the script.
func TestFailedPostponedCommandPreventsCommit(t *testing.T) {
	t.Parallel()
	tc, proxies := newProxiedCluster(t, 3)
	streamKey, balance, gateway := keyInShard(1, 1), keyInShard(2, 1), tc.dial(0)
	const script = "redis.call('XADD', KEYS[1], '1-1', 'f', 'v') redis.call('INCRBY', KEYS[2], 100)"
	gateway.expect("XADD "+streamKey+" 1-1 f v", "$1-1")
	if got := gateway.do("EVAL", script, "2", streamKey, balance); !strings.HasPrefix(got, "-ERR The ID specified") {
		t.Fatalf("without a node failure, the script replied %q", got)
	}

	proxies[1].stall.Store(new("XADD"))
	proxies[2].stall.Store(new("INCRBY"))
	gateway.send(encodeCommand("EVAL", script, "2", streamKey, balance))
	tc.await("the requests of the final round", func() bool {
		return proxies[1].stall.Load() == nil && proxies[2].stall.Load() == nil
	})
	tc.stop(0)
	tc.setState(0, topology.Down, 1, 2)
	c := tc.dial(2)
	if got := c.do("GET", balance); got[0] != '-' && got != "nil" {
		t.Errorf("the balance is %q while the home is down", got)
	}
	tc.changeTopology(func(topo *topology.Topology) { // The home restarts empty on another node, and sweeps.
		for i := range topo.Assignments {
			if a := &topo.Assignments[i]; a.Primary == 1 {
				a.Primary, a.Epoch, a.LostBefore = 2, a.Epoch+1, a.Epoch+1
			}
		}
	})
	tc.applyTopology(1)
	tc.applyTopology(2)
	if got := tc.awaitValue(c, balance); got != "nil" {
		t.Errorf("the balance is %q although the command before INCRBY failed", got)
	}
}

// A node without a data directory may still be running, with the transaction prepared, after it is marked down. The
// other nodes must therefore not assume what its vote was.
func TestTransactionIsAtomicAfterEachNodeWasDown(t *testing.T) {
	t.Parallel()
	tc, proxies := newProxiedCluster(t, 2)
	local, remote, first, second := keyInShard(0, 1), keyInShard(1, 1), tc.dial(0), tc.dial(1)
	proxies[1].stall.Store(new("written"))
	first.send(encodeCommand("MSET", local, "written", remote, "written"))
	tc.await("the remote participant to lock its key", func() bool { return tc.anyLocked(1, 1) })

	tc.setState(1, topology.Down, 0)
	outcome := first.read()
	tc.setState(1, topology.Up)
	tc.setState(0, topology.Down, 1)
	whileDown := second.do("GET", remote) // This fails if the key is waiting for the home.
	tc.setState(0, topology.Up, 0, 1)
	remoteValue := tc.awaitValue(second, remote)
	if whileDown[0] != '-' && whileDown != remoteValue {
		t.Errorf("the remote value was %q while the home was down, and is now %q", whileDown, remoteValue)
	}
	if localValue := tc.awaitValue(first, local); localValue != remoteValue {
		t.Errorf("MSET replied %q and left the values %q and %q", outcome, localValue, remoteValue)
	}
}
