package session_test

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
)

// setState changes a node's state in the topology, and applies the new topology on the observer nodes.
func (tc *testCluster) setState(node int, state topology.State, observers ...int) {
	tc.change(func(topo *topology.Topology) { topo.Members[node].State = state })
	for _, i := range observers {
		tc.applyTopology(i)
	}
}

// resolved returns the value of a key once it is no longer locked by an in-doubt transaction.
func (tc *testCluster) resolved(c *rawClient, key string) (value string) {
	tc.t.Helper()
	tc.await("the value of "+key, func() bool { value = c.do("GET", key); return value[0] != '-' })
	return value
}

// A script command whose reply is unused runs when its participant prepares. If it fails there, the participants must
// not commit the rest of the script after losing their coordinator.
func TestFailedPostponedCommandPreventsCommit(t *testing.T) {
	t.Parallel()
	tc, proxies := newProxiedCluster(t, 3)
	seen, balance, gateway := keyAt(1, 1), keyAt(2, 1), tc.dial(0)
	const script = "redis.call('XADD', KEYS[1], '1-1', 'f', 'v') redis.call('INCRBY', KEYS[2], 100)"
	gateway.expect("XADD "+seen+" 1-1 f v", "$1-1")
	if got := gateway.do("EVAL", script, "2", seen, balance); !strings.HasPrefix(got, "-ERR The ID specified") {
		t.Fatalf("without a node failure, the script replied %q", got)
	}

	proxies[1].stall.Store(new("XADD"))
	proxies[2].stall.Store(new("INCRBY"))
	gateway.send(encodeCommand("EVAL", script, "2", seen, balance))
	tc.await("the prepare requests", func() bool {
		return proxies[1].stall.Load() == nil && proxies[2].stall.Load() == nil
	})
	tc.stop(0)
	tc.setState(0, topology.Down, 1, 2)
	if got := tc.resolved(tc.dial(2), balance); got != "nil" {
		t.Errorf("the balance is %q although the command before INCRBY failed", got)
	}
}

// A node without a data directory may still be alive and prepared after it is marked down, so its vote must not be
// guessed.
func TestTransactionIsAtomicAfterEachNodeWasDown(t *testing.T) {
	t.Parallel()
	tc, proxies := newProxiedCluster(t, 2)
	local, remote, first, second := keyAt(0, 1), keyAt(1, 1), tc.dial(0), tc.dial(1)
	proxies[1].stall.Store(new("written"))
	first.send(encodeCommand("MSET", local, "written", remote, "written"))
	tc.await("the remote participant to lock its key", func() bool {
		locked := make(chan bool)
		tc.nodes[1].Coordinator.Env.Shards[1].TestingSend(func(e *engine.Engine) { locked <- e.AnyLocked() })
		return <-locked
	})

	tc.setState(1, topology.Down, 0)
	outcome := first.read()
	tc.setState(1, topology.Up)
	tc.setState(0, topology.Down, 1)
	remoteValue := tc.resolved(second, remote)
	tc.setState(0, topology.Up, 0, 1)
	if localValue := tc.resolved(first, local); localValue != remoteValue {
		t.Errorf("MSET replied %q and left the values %q and %q", outcome, localValue, remoteValue)
	}
}
