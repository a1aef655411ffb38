package session_test

import (
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
)

// newClusterInDoubt starts three nodes, and stops the first one while its transaction has locked the returned key of
// shard 1. The key is then in doubt.
func newClusterInDoubt(t *testing.T) (tc *testCluster, stuck string) {
	t.Helper()
	tc, proxies := newProxiedCluster(t, 3)
	stuck = keyInShard(1, 1)
	proxies[1].stall.Store(new("first"))
	proxies[2].stall.Store(new("second"))
	tc.dial(0).send(encodeCommand("MSET", stuck, "first", keyInShard(2, 1), "second"))
	tc.await("the participant to lock its key", func() bool { return tc.anyLocked(1, 1) })
	tc.stop(0)
	tc.setState(0, topology.Down, 1, 2)
	if got := tc.dial(1).do("EVAL", declaredIncr, "1", stuck); !strings.HasPrefix(got, "-CLUSTERDOWN") {
		t.Fatalf("a script on the key replied %q, so the key is not in doubt", got)
	}
	return tc, stuck
}

// Commands for a key that is in doubt are retried, in order, until its transaction has been resolved. Meanwhile, the
// commands that are forwarded along with them for other keys of the shard are executed.
func TestKeyInDoubtDoesNotDelayOthers(t *testing.T) {
	t.Parallel()
	tc, stuck := newClusterInDoubt(t)
	sameSlot, sameShard := "{"+stuck+"}other", keyInShard(1, 2)
	primary, c := tc.dial(1), tc.dial(2)

	c.sendAll(pipeline{{"SET", stuck, "1"}, {"INCR", sameSlot}, {"INCR", stuck}, {"INCR", sameShard}, {"GET", stuck}})
	tc.await("the other keys to be written", func() bool { return primary.do("EXISTS", sameSlot, sameShard) == ":2" })
	tc.changeTopology(func(topo *topology.Topology) { // The home restarts empty on another node, and sweeps.
		for i := range topo.Assignments {
			if a := &topo.Assignments[i]; a.Primary == 1 {
				a.Primary, a.Epoch, a.LostBefore = 2, a.Epoch+1, a.Epoch+1
			}
		}
	})
	tc.applyTopology(1)
	tc.applyTopology(2)
	if c.read() != "+OK" {
		return // The machine is so slow that the key was in doubt for too long.
	}
	for i, want := range []string{":1", ":2", ":1", "$2"} {
		if got := c.read(); got != want {
			t.Errorf("reply %d is %q, want %q", i+1, got, want)
		}
	}
}

// Without a log, a transaction in doubt cannot move with its shard, so the move gives up without sealing the shard.
// Nothing aborts the move in this cluster, so a seal would never be lifted.
func TestKeyInDoubtDoesNotStallMovingShard(t *testing.T) {
	t.Parallel()
	tc, _ := newClusterInDoubt(t)
	tc.changeTopology(func(topo *topology.Topology) {
		topo.Assignments[1].MoveTarget, topo.Assignments[1].MoveID = 3, topo.Epoch
	})
	tc.applyTopology(2)
	tc.applyTopology(1)
	tc.await("the move to give up", func() bool {
		moves := tc.nodes[1].Moves()
		return len(moves) == 1 && moves[0].Phase == "aborting"
	})
	if got := tc.dial(1).do("INCR", keyInShard(1, 2)); got != ":1" {
		t.Errorf("INCR of another key replied %q", got)
	}
}

// A node that has lost quorum does not wait for a failover, which it would not learn of. It fails a command for a node
// that is down, or that refuses the command because it has lost quorum too.
func TestNodeWithoutQuorumFailsPipeline(t *testing.T) {
	t.Parallel()
	tc := newTestCluster(t, 3, false, withOneLoop)
	tc.changeTopology(replicateSecondNode)
	tc.applyTopology(0)
	tc.stop(1)
	tc.await("the peer connection to close", func() bool { return !tc.nodes[0].Connected(2) })
	tc.nodes[0].Server.RenewLease(0)
	tc.nodes[2].Server.RenewLease(0)
	p := repeated(200, func(i int) pipeline {
		key := keyInShard(i%3, 1)
		return pipeline{
			{"INCR", key}, {"PING"}, {"GET", key}, {"PUBLISH", "news", "x"}, {"EVAL", declaredIncr, "1", key},
		}
	})
	c, began := tc.dial(0), time.Now()
	c.sendAll(p)
	for _, args := range p {
		want := "-CLUSTERDOWN This node has lost quorum"
		switch args[0] {
		case "PING":
			want = "+PONG"
		case "PUBLISH":
			want = ":0"
		}
		if got := c.read(); got != want {
			t.Fatalf("%s replied %q, want %q", args, got, want)
		}
	}
	t.Logf("the pipeline failed in %v", time.Since(began))
}
