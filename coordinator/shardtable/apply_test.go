package shardtable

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

// newTopologyFixture returns node 1 of a two-node cluster. The cluster's only shard has the given assignment.
func newTopologyFixture(t *testing.T, assignment topology.Assignment) *topologyFixture {
	f := &topologyFixture{fixture: newFixture(t, nil)}
	f.topo = topology.Topology{
		Slots: topology.EvenSlots(1), Epoch: 2, ClusterID: "c", Self: 1,
		Members: []topology.Member{
			{Number: 1, IncarnationID: 1, Incarnation: 1}, {Number: 2, IncarnationID: 2, Incarnation: 1},
		},
	}
	f.applyNext(func(topo *topology.Topology) { topo.Assignments = []topology.Assignment{assignment} })
	return f
}

// applyNext applies the next topology, as modified by fn.
func (f *topologyFixture) applyNext(fn func(topo *topology.Topology)) {
	topo := f.topo
	topo.Epoch++
	topo.Members = append([]topology.Member(nil), topo.Members...)
	topo.Assignments = append([]topology.Assignment(nil), topo.Assignments...)
	fn(&topo)
	f.topo = topo
	if !f.table.Apply(&topo, nil) || f.table.Apply(&topo, nil) {
		f.t.Error("a topology must be accepted exactly once")
	}
}

func (f *topologyFixture) assign(assignment topology.Assignment) {
	f.applyNext(func(topo *topology.Topology) { topo.Assignments[0] = assignment })
}

// expect checks whether the shard is open and, if so, its epoch and key count.
func (f *topologyFixture) expect(open bool, epoch uint64, keys int) {
	f.t.Helper()
	f.onShard(func(e *engine.Engine) {
		if e.Closed() == open || open && (e.Epoch() != epoch || e.KS.Len(0) != keys) {
			f.t.Errorf("closed: %v, epoch %d, %d keys; want closed: %v, epoch %d, %d keys",
				e.Closed(), e.Epoch(), e.KS.Len(0), !open, epoch, keys)
		}
	})
	if primary := f.table.Get(0).RemotePrimary(); open != (primary == 0) {
		f.t.Errorf("commands are routed to node %d, open: %v", primary, open)
	}
}

// put sets a key.
func (f *topologyFixture) put() {
	if out := f.run("SET", "key", "value"); out != "+OK" {
		f.t.Errorf("SET: %q", out)
	}
}

var (
	localAssignment  = topology.Assignment{Primary: 1, Epoch: 5}
	remoteAssignment = topology.Assignment{Primary: 2, Epoch: 5}
	movedAssignment  = topology.Assignment{
		Primary: 1, Epoch: 6, Origin: topology.Origin{Kind: topology.OriginMoved}, SinceEpoch: 6, SourceMoveID: 7,
	}
)

// A shard keeps its data while it is being moved away and after the move is aborted.
func TestShardKeepsDataDuringMove(t *testing.T) {
	f := newTopologyFixture(t, localAssignment)
	f.put()
	f.expect(true, 5, 1)
	f.assign(topology.Assignment{Primary: 1, Epoch: 5, MoveTarget: 2, MoveID: 7})
	f.expect(true, 5, 1)
	f.assign(localAssignment)
	f.expect(true, 5, 1)
	f.assign(topology.Assignment{Primary: 2, Epoch: 6})
	f.expect(false, 0, 0)
}

// exportChunks exports a shard with one key and returns the chunks that the source of a move would send.
func exportChunks(t *testing.T, move uint64) (list [][]byte) {
	f := &topologyFixture{fixture: newFixture(t, nil)}
	f.put()
	f.onShard(func(e *engine.Engine) {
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

func (f *topologyFixture) importChunks(move uint64, chunks [][]byte) {
	f.onShard(func(e *engine.Engine) {
		e.BeginImport(move, shard.Makers())
		for _, c := range chunks {
			if err := e.ImportChunk(c); err != nil {
				f.t.Error(err)
			}
		}
	})
}

// A shard that has moved to this node opens with the imported data. It stays closed if any of the data is missing, and
// opens empty if the catalog says that the data was lost in the meantime.
func TestShardOpensAfterMove(t *testing.T) {
	moving := topology.Assignment{Primary: 2, Epoch: 5, MoveTarget: 1, MoveID: 7}
	all := exportChunks(t, 7)
	for _, c := range []struct {
		name   string
		chunks [][]byte
		then   func(topo *topology.Topology)
		open   bool
		keys   int
	}{
		{"complete import", all, func(topo *topology.Topology) {}, true, 1},
		{"source has left", all, func(topo *topology.Topology) { topo.Members = topo.Members[:1] }, true, 1},
		{"source has restarted", all, func(topo *topology.Topology) { topo.Members[1].Incarnation = 2 }, true, 1},
		{"partial import", all[:len(all)-1], func(topo *topology.Topology) {}, false, 0},
		{"no import", nil, func(topo *topology.Topology) {}, false, 0},
		{"different move", all, func(topo *topology.Topology) { topo.Assignments[0].SourceMoveID = 8 }, false, 0},
		{"lost and possibly written after the move", all, func(topo *topology.Topology) {
			topo.Assignments[0].Origin.Kind, topo.Assignments[0].SourceMoveID = topology.OriginEmpty, 0
		}, true, 0},
		{"lost with nothing imported", nil, func(topo *topology.Topology) {
			topo.Assignments[0].Origin.Kind, topo.Assignments[0].SourceMoveID = topology.OriginEmpty, 0
		}, true, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newTopologyFixture(t, remoteAssignment)
			f.expect(false, 0, 0)
			f.assign(moving)
			f.importChunks(7, c.chunks)
			f.expect(false, 0, 0)
			f.applyNext(func(topo *topology.Topology) {
				topo.Assignments[0] = movedAssignment
				c.then(topo)
			})
			f.expect(c.open, 6, c.keys)
			if n := f.table.Get(0).Stats().Keys.Load(); n != int64(c.keys) {
				t.Errorf("the published key count is %d", n)
			}
			// The shard then moves away and is lost there.
			f.assign(topology.Assignment{Primary: 2, Epoch: 7})
			f.expect(false, 0, 0)
			f.assign(topology.Assignment{Primary: 1, Epoch: 8, LostAt: 10})
			f.expect(true, 8, 0)
		})
	}
}

// A join changes the origin of all of a node's shards, so none arrives by a move or a switchover in its first topology.
// If one does nevertheless, it must not open without its data.
func TestShardOfFirstTopologyNeedsData(t *testing.T) {
	switchedOver := movedAssignment
	switchedOver.Origin = topology.Origin{Kind: topology.OriginSwitchedOver, From: 2, Base: topology.Base{Log: 2}}
	for _, assignment := range []topology.Assignment{movedAssignment, switchedOver} {
		f := newTopologyFixture(t, assignment)
		f.onShard(func(e *engine.Engine) {
			if !e.Closed() {
				t.Errorf("the shard has opened empty with the origin %+v", assignment.Origin)
			}
		})
	}
}

// If the shard moved away and back without this node noticing, the node discards its stale data.
func TestShardDiscardsStaleData(t *testing.T) {
	f := newTopologyFixture(t, localAssignment)
	f.put()
	f.assign(topology.Assignment{Primary: 1, Epoch: 8, LostAt: 10, LostKeys: 3})
	f.expect(true, 8, 0)
	f.put()
	f.expect(true, 8, 1)
}

// applyBatch applies several topologies before the shard gets to run.
func (f *topologyFixture) applyBatch(list ...topology.Assignment) {
	f.t.Helper()
	h := f.table.Get(0)
	for !h.TryLock() {
		runtime.Gosched()
	}
	defer h.Unlock()
	for _, p := range list {
		f.assign(p)
	}
}

// A shard that lags behind several topology changes ends up in the state that the latest topology requires, and never
// serves at an outdated epoch.
func TestRapidTopologyChanges(t *testing.T) {
	local := func(epoch uint64) topology.Assignment {
		return topology.Assignment{Primary: 1, Epoch: epoch, LostAt: int64(epoch)}
	}
	remote := func(epoch uint64) topology.Assignment {
		return topology.Assignment{Primary: 2, Epoch: epoch, LostAt: int64(epoch)}
	}
	for _, first := range []topology.Assignment{localAssignment, remoteAssignment} {
		f := newTopologyFixture(t, first)
		if first == localAssignment {
			f.put()
		}
		f.applyBatch(local(6), remote(7))
		f.expect(false, 0, 0)
		f.applyBatch(local(8), remote(9), local(10))
		f.expect(true, 10, 0)
		f.put()
		f.applyBatch(remote(11), local(12), remote(13))
		f.expect(false, 0, 0)
		f.applyBatch(remote(14), local(15))
		f.expect(true, 15, 0)
		f.applyBatch(local(16), local(17))
		f.expect(true, 17, 0)
	}
	// Imported data is discarded once the shard has moved on again.
	f := newTopologyFixture(t, remoteAssignment)
	f.assign(topology.Assignment{Primary: 2, Epoch: 5, MoveTarget: 1, MoveID: 7})
	f.importChunks(7, exportChunks(t, 7))
	f.applyBatch(movedAssignment, remote(7))
	f.expect(false, 0, 0)
	f.onShard(func(e *engine.Engine) {
		if e.Importing(7) || e.Epoch() == 6 {
			t.Errorf("importing: %v, epoch %d", e.Importing(7), e.Epoch())
		}
	})
}

// TestLogUsesPatches checks that a change to a small collection is logged as a patch, not as the whole value.
func TestLogUsesPatches(t *testing.T) {
	log := changelog.New()
	f := &topologyFixture{fixture: newFixture(t, log)}
	f.topo = topology.Topology{
		Slots: topology.EvenSlots(1), Epoch: 2, ClusterID: "c", Self: 1,
		Assignments: []topology.Assignment{{Primary: 1, Epoch: 1}},
		Members:     []topology.Member{{Number: 1, IncarnationID: 1, Incarnation: 1}},
	}
	set := func(field int) uint64 {
		before := log.Last()
		f.run("HSET", "h", strconv.Itoa(field), strings.Repeat("x", 60))
		return log.Last() - before
	}
	f.applyNext(func(topo *topology.Topology) {})
	for field := range 100 {
		set(field)
	}
	if patch := set(100); patch == 0 || patch > 400 {
		t.Errorf("HSET logged %d bytes, want at most 400", patch)
	}
}
