package coordinator

import (
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// topologyFixture is a node whose only shard goes through a series of assignments.
type topologyFixture struct {
	*fixture
	topo topology.Topology
}

// newTopologyFixture returns node 1 of a two-node cluster, whose shard has the assignment p.
func newTopologyFixture(t *testing.T, p topology.Assignment) *topologyFixture {
	r := &topologyFixture{fixture: newFixture(t, 1)}
	r.topo = topology.Topology{
		Slots: r.node.Env.Slots, Epoch: 2, ClusterID: "c", Self: 1,
		Members: []topology.Member{
			{Number: 1, IncarnationID: 1, Incarnation: 1}, {Number: 2, IncarnationID: 2, Incarnation: 1},
		},
	}
	r.applyNext(func(topo *topology.Topology) { topo.Assignments = []topology.Assignment{p} })
	return r
}

// applyNext applies the next topology, as modified by f.
func (r *topologyFixture) applyNext(f func(topo *topology.Topology)) {
	topo := r.topo
	topo.Epoch++
	topo.Members = append([]topology.Member(nil), topo.Members...)
	topo.Assignments = append([]topology.Assignment(nil), topo.Assignments...)
	f(&topo)
	r.topo = topo
	if !r.node.ApplyTopology(&topo, nil) || r.node.ApplyTopology(&topo, nil) {
		r.t.Error("a topology must be accepted exactly once")
	}
}

func (r *topologyFixture) assign(p topology.Assignment) {
	r.applyNext(func(topo *topology.Topology) { topo.Assignments[0] = p })
}

// expect checks whether the shard is open and, if so, its epoch and key count.
func (r *topologyFixture) expect(open bool, epoch uint64, keys int) {
	r.t.Helper()
	r.onShard(0, func(e *engine.Engine) {
		if e.Closed() == open || open && (e.Epoch() != epoch || e.KS.Len(0) != keys) {
			r.t.Errorf("closed: %v, epoch %d, %d keys; want closed: %v, epoch %d, %d keys",
				e.Closed(), e.Epoch(), e.KS.Len(0), !open, epoch, keys)
		}
	})
	if primary := r.node.Env.Shards[0].RemotePrimary(); open != (primary == 0) {
		r.t.Errorf("commands are routed to node %d, open: %v", primary, open)
	}
}

// put sets a key.
func (r *topologyFixture) put() {
	if out := r.single("SET", "key", "value"); out != "+OK" {
		r.t.Errorf("SET: %q", out)
	}
}

var (
	localAssignment  = topology.Assignment{Primary: 1, Epoch: 5}
	remoteAssignment = topology.Assignment{Primary: 2, Epoch: 5}
)

// A shard keeps its data while it is being moved away and after the move is aborted.
func TestShardKeepsDataDuringMove(t *testing.T) {
	r := newTopologyFixture(t, localAssignment)
	r.put()
	r.expect(true, 5, 1)
	r.assign(topology.Assignment{Primary: 1, Epoch: 5, MoveTarget: 2, MoveID: 7})
	r.expect(true, 5, 1)
	r.assign(localAssignment)
	r.expect(true, 5, 1)
	r.assign(topology.Assignment{Primary: 2, Epoch: 6})
	r.expect(false, 0, 0)
}

// chunks returns the export of a shard with one key, as the source of a move sends it.
func chunks(t *testing.T, move uint64) (list [][]byte) {
	r := &topologyFixture{fixture: newFixture(t, 1)}
	r.put()
	r.onShard(0, func(e *engine.Engine) {
		e.BeginExport(move)
		e.Seal()
		for done := false; !done; {
			var chunk []byte
			chunk, done = e.ExportChunk(move, 1<<16)
			list = append(list, chunk)
		}
	})
	return list
}

func (r *topologyFixture) importChunks(move uint64, chunks [][]byte) {
	r.onShard(0, func(e *engine.Engine) {
		e.BeginImport(move, shard.Makers())
		for _, c := range chunks {
			if err := e.ImportChunk(c); err != nil {
				r.t.Error(err)
			}
		}
	})
}

// A shard that has moved here opens with the imported data. It stays closed if any of that is missing, and opens empty
// if the catalog says that the data was lost in the meantime.
func TestShardOpensAfterMove(t *testing.T) {
	moving := topology.Assignment{Primary: 2, Epoch: 5, MoveTarget: 1, MoveID: 7}
	all := chunks(t, 7)
	for _, c := range []struct {
		name   string
		chunks [][]byte
		then   func(topo *topology.Topology)
		open   bool
		keys   int
	}{
		{"all", all, func(topo *topology.Topology) {}, true, 1},
		{"source has left", all, func(topo *topology.Topology) { topo.Members = topo.Members[:1] }, true, 1},
		{"source has restarted", all, func(topo *topology.Topology) { topo.Members[1].Incarnation = 2 }, true, 1},
		{"partial", all[:len(all)-1], func(topo *topology.Topology) {}, false, 0},
		{"nothing", nil, func(topo *topology.Topology) {}, false, 0},
		{"another move", all, func(topo *topology.Topology) { topo.Assignments[0].SourceMoveID = 8 }, false, 0},
		{"lost and possibly written after the move", all, func(topo *topology.Topology) {
			topo.Assignments[0].SourceMoveID = 0
		}, true, 0},
		{"lost with nothing imported", nil, func(topo *topology.Topology) {
			topo.Assignments[0].SourceMoveID = 0
		}, true, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newTopologyFixture(t, remoteAssignment)
			r.expect(false, 0, 0)
			r.assign(moving)
			r.importChunks(7, c.chunks)
			r.expect(false, 0, 0)
			r.applyNext(func(topo *topology.Topology) {
				topo.Assignments[0] = topology.Assignment{Primary: 1, Epoch: 6, SinceEpoch: 6, SourceMoveID: 7}
				c.then(topo)
			})
			r.expect(c.open, 6, c.keys)
			if n := r.node.Env.Shards[0].Stats().Keys.Load(); n != int64(c.keys) {
				t.Errorf("the published key count is %d", n)
			}
			// The shard then moves away and is lost there.
			r.assign(topology.Assignment{Primary: 2, Epoch: 7})
			r.expect(false, 0, 0)
			r.assign(topology.Assignment{Primary: 1, Epoch: 8, LostAt: 10})
			r.expect(true, 8, 0)
		})
	}
}

// If this node missed a move away and back, the shard discards its stale data.
func TestShardDiscardsStaleData(t *testing.T) {
	r := newTopologyFixture(t, localAssignment)
	r.put()
	r.assign(topology.Assignment{Primary: 1, Epoch: 8, LostAt: 10, LostKeys: 3})
	r.expect(true, 8, 0)
	r.put()
	r.expect(true, 8, 1)
}

// applyBatch applies several topologies before the shard gets to run.
func (r *topologyFixture) applyBatch(list ...topology.Assignment) {
	r.t.Helper()
	h := r.node.Env.Shards[0]
	for !h.TryLock() {
		runtime.Gosched()
	}
	defer h.Unlock()
	for _, p := range list {
		r.assign(p)
	}
}

// A shard that lags behind the topology ends up in the state that the latest one asks for, and never serves at an
// expired epoch.
func TestRapidTopologyChanges(t *testing.T) {
	local := func(epoch uint64) topology.Assignment {
		return topology.Assignment{Primary: 1, Epoch: epoch, LostAt: int64(epoch)}
	}
	remote := func(epoch uint64) topology.Assignment {
		return topology.Assignment{Primary: 2, Epoch: epoch, LostAt: int64(epoch)}
	}
	for _, first := range []topology.Assignment{localAssignment, remoteAssignment} {
		r := newTopologyFixture(t, first)
		if first == localAssignment {
			r.put()
		}
		r.applyBatch(local(6), remote(7))
		r.expect(false, 0, 0)
		r.applyBatch(local(8), remote(9), local(10))
		r.expect(true, 10, 0)
		r.put()
		r.applyBatch(remote(11), local(12), remote(13))
		r.expect(false, 0, 0)
		r.applyBatch(remote(14), local(15))
		r.expect(true, 15, 0)
		r.applyBatch(local(16), local(17))
		r.expect(true, 17, 0)
	}
	// Imported data is discarded once the shard has moved on again.
	r := newTopologyFixture(t, remoteAssignment)
	r.assign(topology.Assignment{Primary: 2, Epoch: 5, MoveTarget: 1, MoveID: 7})
	r.importChunks(7, chunks(t, 7))
	r.applyBatch(topology.Assignment{Primary: 1, Epoch: 6, SinceEpoch: 6, SourceMoveID: 7}, remote(7))
	r.expect(false, 0, 0)
	r.onShard(0, func(e *engine.Engine) {
		if e.Importing(7) || e.Epoch() == 6 {
			t.Errorf("importing: %v, epoch %d", e.Importing(7), e.Epoch())
		}
	})
}

// TestLogUsesPatches checks that a change to a small collection is logged as a patch, not as the whole value.
func TestLogUsesPatches(t *testing.T) {
	log := changelog.New()
	r := &topologyFixture{fixture: newLoggingFixture(t, 1, log)}
	r.topo = topology.Topology{
		Slots: r.node.Env.Slots, Epoch: 2, ClusterID: "c", Self: 1,
		Assignments: []topology.Assignment{{Primary: 1, Epoch: 1}},
		Members:     []topology.Member{{Number: 1, IncarnationID: 1, Incarnation: 1}},
	}
	set := func(field int) uint64 {
		before := log.Last()
		r.submit(r.call(fields("EXEC"), []string{"HSET", "h", strconv.Itoa(field), strings.Repeat("x", 60)}))
		return log.Last() - before
	}
	r.applyNext(func(topo *topology.Topology) {})
	for field := range 100 {
		set(field)
	}
	if patch := set(100); patch > 400 {
		t.Errorf("HSET takes %d bytes of the log, want at most 400", patch)
	}
}
