package server_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/shard/engine"
)

// setReplicationFactor sets the cluster's replication factor and waits until all replicas are in sync.
func setReplicationFactor(t testing.TB, nodes []*server.Node, n int) {
	t.Helper()
	catalog := nodes[0].Server.Membership.Cluster().(interface {
		SetSettings(ctx context.Context, pairs ...string) error
	})
	if err := catalog.SetSettings(t.Context(), "replication-factor", fmt.Sprint(n)); err != nil {
		t.Fatal(err)
	}
	eventually(t, "all replicas to be in sync", func() bool {
		return nodes[0].Coordinator.Shards.Topology.Load().FaultTolerance() == n-1
	})
}

// awaitStableTopology waits until a node has its share of the shards and its topology has not changed for a second.
func awaitStableTopology(t testing.TB, node *server.Node) {
	t.Helper()
	var last *topology.Topology
	var since time.Time
	eventually(t, "the shards to be balanced", func() bool {
		topo, owned := node.Coordinator.Shards.Topology.Load(), 0
		if topo != last {
			last, since = topo, time.Now()
		}
		for i := range topo.Assignments {
			if topo.IsLocal(i) {
				owned++
			}
		}
		return owned == len(topo.Assignments)/len(topo.Members) && time.Since(since) > time.Second
	})
}

// mutateKeys changes keys of all types on all nodes, some of them in multi-key transactions.
func mutateKeys(t testing.TB, c *redis.Client, seed uint64, times int) {
	r, ctx := rand.New(rand.NewPCG(seed, 5)), t.Context()
	for i := range times {
		k, v := r.IntN(300), r.IntN(1000)
		lines := [][]any{
			{"SET", fmt.Sprint("s", k), v}, {"SET", fmt.Sprint("e", k), v, "PX", 1 + v/10},
			{"HSET", fmt.Sprint("h", k%7), v, i},
			{"RPUSH", fmt.Sprint("l", k%7), v}, {"LPOP", fmt.Sprint("l", k%7)}, {"ZADD", fmt.Sprint("z", k%7), v, k},
			{"DEL", fmt.Sprint("s", k)},
			{"MSET", fmt.Sprint("a", k), v, fmt.Sprint("b", k), v, fmt.Sprint("c", k), v},
			{"LMOVE", fmt.Sprint("l", k%7), fmt.Sprint("l", v%7), "LEFT", "RIGHT"},
			{"XADD", fmt.Sprint("x", k%7), "*", "f", v}, {"RENAME", fmt.Sprint("a", k), fmt.Sprint("b", v%300)},
		}
		_ = c.Do(ctx, lines[r.IntN(len(lines))]...).Err() // errors for missing keys are expected
	}
}

// TestReplicasCountTowardMaxMemory verifies that a node's replicas of other nodes count toward its maxmemory.
func TestReplicasCountTowardMaxMemory(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	nodes, clients := startCluster(t, 2)
	setReplicationFactor(t, nodes, 2)
	const keys, size = 4000, 1000
	for i := range keys {
		if err := clients[0].Set(t.Context(), fmt.Sprint("k", i), make([]byte, size), 0).Err(); err != nil {
			t.Fatal(err)
		}
	}
	replicaBytes := func() (n int64) {
		for _, node := range nodes {
			m := node.Coordinator.Shards.Memory
			if n += m.Replicas.Load(); m.Used() < m.Replicas.Load() {
				t.Error("replica memory is not included in used memory")
			}
		}
		return n
	}
	eventually(t, "all keys to be counted as replica memory", func() bool { return replicaBytes() >= keys*size })
	expect(t, clients[0], "OK", "FLUSHALL")
	eventually(t, "replica memory to be released", func() bool { return replicaBytes() < keys*size/10 })
}

// TestReplicasNeedMemoryHeadroom verifies that a replica is only created on a node with enough memory, and is dropped
// when it outgrows that memory. Its primary keeps serving.
func TestReplicasNeedMemoryHeadroom(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	const mb = 1 << 20
	configs := bootstrapConfigs(t, 2)
	configs[0].Settings["maxmemory"], configs[1].Settings["maxmemory"] = "1gb", "60mb"
	nodes, clients := joinAll(t, configs)
	defer stopTogether(nodes, true)
	c, small := clients[0], nodes[1].Coordinator.Shards.Memory
	expect(t, c, "OK", "CONFIG", "SET", "replication-factor", 1)
	assignment := func(tag string) topology.Assignment {
		return nodes[0].Coordinator.Shards.Topology.Load().Assignments[nodes[0].ShardOf(tag)]
	}
	var tag string
	attempts := 0
	eventually(t, "a shard that stays on the large node alone", func() bool {
		tag, attempts = fmt.Sprint("{", attempts, "}"), attempts+1
		st, a := status(t, c), assignment(tag)
		return len(st.Moves)+len(st.Planned) == 0 && a.InSync.Len() == 1 &&
			a.Primary == nodes[0].Coordinator.Shards.Topology.Load().Self
	})
	replicated := func() bool { return assignment(tag).InSync.Len() > 1 }
	keys := 0
	grow := func() {
		expect(t, c, "1048576", "SETRANGE", fmt.Sprint(tag, keys), mb-1, "x")
		keys++
	}
	for keys < 100 {
		grow()
	}
	eventually(t, "the leader to know the size", func() bool {
		return status(t, c).Shards[nodes[0].ShardOf(tag)].Keys == int64(keys)
	})
	expect(t, c, "OK", "CONFIG", "SET", "replication-factor", 2)
	eventually(t, "the empty shards to be replicated", func() bool {
		return !slices.ContainsFunc(status(t, c).Shards, func(s control.ShardStatus) bool {
			return s.UnderReplicated && s.Keys == 0
		})
	})
	if replicated() || small.Replicas.Load() > mb {
		t.Fatalf("a replica of %d bytes was created without enough memory", small.Replicas.Load())
	}
	for ; keys > 10; keys-- {
		expect(t, c, "1", "DEL", fmt.Sprint(tag, keys-1))
	}
	eventually(t, "the replica to be created once it fits", replicated)
	eventually(t, "the replica to be dropped", func() bool {
		if keys < 200 {
			grow()
		}
		return !replicated()
	})
	eventually(t, "the replica to be freed", func() bool { return small.Replicas.Load() < mb })
	grow()
}

// TestSupersededPrimaryKeepsReplicaIntact covers a paused primary that learns of its failover before the promotion
// candidate does. The primary's shard-closed records must not reach the candidate's replica.
func TestSupersededPrimaryKeepsReplicaIntact(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	nodes, _ := startCluster(t, 2)
	setReplicationFactor(t, nodes, 2)
	primary, successor := nodes[0], nodes[1]
	awaitStableTopology(t, primary) // calls to ApplyTopology must not overlap
	before := primary.Coordinator.Shards.Topology.Load()
	topo := *before
	topo.Epoch += 1000
	topo.Members, topo.Assignments = slices.Clone(topo.Members), slices.Clone(topo.Assignments)
	topo.LocalMember().IncarnationID, topo.LocalMember().Incarnation = topo.LastIncarnationID+1, 0
	for i := range topo.Assignments {
		topo.Assignments[i].Primary = successor.Coordinator.Shards.Topology.Load().Self
	}
	primary.ApplyTopology(&topo)
	for _, h := range primary.Coordinator.Shards.All() {
		h.TestingCall(func(*engine.Engine) {})
	}
	primary.Log().Flush()
	time.Sleep(100 * time.Millisecond) // give the records time to arrive, if they were sent
	promoted, err := successor.PromoteReplica(before.LocalMember().IncarnationID)
	if err != nil || promoted == nil {
		t.Fatal("no replica to promote: ", err)
	}
	defer promoted.Close()
	if len(promoted.Shards) == 0 {
		t.Error("the replica has no shards")
	}
}

// TestReplicasMatchPrimaries verifies that each node's replica is identical to its shards after a random workload.
func TestReplicasMatchPrimaries(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	nodes, clients := startCluster(t, 2)
	awaitStableTopology(t, nodes[1])
	mutateKeys(t, clients[0], 1, 500)
	setReplicationFactor(t, nodes, 2)
	var wg sync.WaitGroup
	for i := range 4 {
		wg.Go(func() { mutateKeys(t, clients[i%2], uint64(i+2), 1500) })
	}
	wg.Wait()
	time.Sleep(200 * time.Millisecond) // let the remaining keys expire
	topo := nodes[0].Coordinator.Shards.Topology.Load()
	for i, node := range nodes {
		eventually(t, "the log to be committed", func() bool {
			node.Log().Flush()
			return node.Log().Committed() == node.Log().Last()
		})
		promoted, err := nodes[1-i].PromoteReplica(topo.Members[i].IncarnationID)
		if err != nil || promoted == nil {
			t.Fatal("no replica to promote: ", err)
		}
		for n, h := range node.Coordinator.Shards.All() {
			if topo.Assignments[n].Primary != topo.Members[i].Number {
				continue
			}
			h.TestingCall(func(e *engine.Engine) {
				if diff := e.KS.FirstDifference(promoted.Shards[n].KS, math.MaxInt); diff != "" || e.KS.Len(0) == 0 {
					t.Errorf("node %d, shard %d: %s", i+1, n, diff)
				}
			})
		}
		promoted.Close()
	}
}
