package session_test

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
)

// setState changes the state of a node in the directory, and tells the observers.
func (tc *testCluster) setState(node int, state topology.State, observers ...int) {
	tc.change(func(d *topology.Topology) { d.Members[node].State = state })
	for _, i := range observers {
		tc.applyTopology(i)
	}
}

// resolved returns the value of a key once no transaction keeps it in doubt.
func (tc *testCluster) resolved(c *rawClient, key string) (value string) {
	tc.t.Helper()
	tc.await("a value of "+key, func() bool { value = c.do("GET", key); return value[0] != '-' })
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
		t.Fatalf("without a failure the script is answered %q", got)
	}

	proxies[1].stall.Store(new("XADD"))
	proxies[2].stall.Store(new("INCRBY"))
	gateway.send(encodeCommand("EVAL", script, "2", seen, balance))
	tc.await("the requests to prepare", func() bool {
		return proxies[1].stall.Load() == nil && proxies[2].stall.Load() == nil
	})
	tc.stop(0)
	tc.setState(0, topology.Down, 1, 2)
	if got := tc.resolved(tc.dial(2), balance); got != "nil" {
		t.Errorf("the balance is %q although the command before INCRBY has failed", got)
	}
}

// A node without a data directory that is marked down may be alive and prepared, so its vote must not be guessed.
func TestTransactionIsAtomicAfterEachNodeWasDown(t *testing.T) {
	t.Parallel()
	tc, proxies := newProxiedCluster(t, 2)
	local, remote, first, second := keyAt(0, 1), keyAt(1, 1), tc.dial(0), tc.dial(1)
	proxies[1].stall.Store(new("written"))
	first.send(encodeCommand("MSET", local, "written", remote, "written"))
	tc.await("the remote participant", func() bool {
		locked := make(chan bool)
		tc.nodes[1].Node.Env.Shards[1].Send(shard.Func(func(e *engine.Engine) { locked <- e.AnyLocked() }))
		return <-locked
	})

	tc.setState(1, topology.Down, 0)
	outcome := first.read()
	tc.setState(1, topology.Up)
	tc.setState(0, topology.Down, 1)
	remoteValue := tc.resolved(second, remote)
	tc.setState(0, topology.Up, 0, 1)
	if localValue := tc.resolved(first, local); localValue != remoteValue {
		t.Errorf("MSET was answered %q, and left the values %q and %q", outcome, localValue, remoteValue)
	}
}
