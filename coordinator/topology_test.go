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

// following is a node whose only shard goes through states of the catalog.
type following struct {
	*rig
	d topology.Topology
}

// newFollowing returns node 1, which knows of node 2 and of the shard as it is at p.
func newFollowing(t *testing.T, p topology.Assignment) *following {
	r := &following{rig: newRig(t, 1)}
	r.d = topology.Topology{
		Slots: r.node.Env.Slots, Epoch: 2, ClusterID: "c", Self: 1,
		Members: []topology.Member{{Number: 1, IncarnationID: 1, Incarnation: 1}, {Number: 2, IncarnationID: 2, Incarnation: 1}},
	}
	r.next(func(d *topology.Topology) { d.Assignments = []topology.Assignment{p} })
	return r
}

// next makes the node follow the next directory.
func (r *following) next(f func(d *topology.Topology)) {
	d := r.d
	d.Epoch++
	d.Members = append([]topology.Member(nil), d.Members...)
	d.Assignments = append([]topology.Assignment(nil), d.Assignments...)
	f(&d)
	r.d = d
	if !r.node.ApplyTopology(&d) || r.node.ApplyTopology(&d) {
		r.t.Error("a directory is new once")
	}
}

func (r *following) to(p topology.Assignment) {
	r.next(func(d *topology.Topology) { d.Assignments[0] = p })
}

// is checks whether the shard serves, and with how many keys.
func (r *following) is(open bool, epoch uint64, keys int) {
	r.t.Helper()
	r.on(0, func(e *engine.Engine) {
		if e.Closed() == open || open && (e.Epoch() != epoch || e.KS.Len(0) != keys) {
			r.t.Errorf("closed: %v, epoch %d, %d keys; want closed: %v, epoch %d, %d keys", e.Closed(), e.Epoch(), e.KS.Len(0), !open, epoch, keys)
		}
	})
	if owner := r.node.Env.Shards[0].RemotePrimary(); open != (owner == 0) {
		r.t.Errorf("commands go to %d, open: %v", owner, open)
	}
}

// put sets a key.
func (r *following) put() {
	if out := r.single("SET", "key", "value"); out != "+OK" {
		r.t.Errorf("SET: %q", out)
	}
}

var (
	ours   = topology.Assignment{Primary: 1, Epoch: 5}
	theirs = topology.Assignment{Primary: 2, Epoch: 5}
)

// What stays here keeps its data, also while it moves away and if that is given up.
func TestPlaceStays(t *testing.T) {
	r := newFollowing(t, ours)
	r.put()
	r.is(true, 5, 1)
	r.to(topology.Assignment{Primary: 1, Epoch: 5, MoveTarget: 2, MoveID: 7})
	r.is(true, 5, 1)
	r.to(ours)
	r.is(true, 5, 1)
	r.to(topology.Assignment{Primary: 2, Epoch: 6})
	r.is(false, 0, 0)
}

// chunks are a shard with one key, as a source sends it.
func chunks(t *testing.T, move uint64) (list [][]byte) {
	r := &following{rig: newRig(t, 1)}
	r.put()
	r.on(0, func(e *engine.Engine) {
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

func (r *following) take(move uint64, chunks [][]byte) {
	r.on(0, func(e *engine.Engine) {
		e.BeginImport(move, shard.Makers())
		for _, c := range chunks {
			if err := e.ImportChunk(c); err != nil {
				r.t.Error(err)
			}
		}
	})
}

// What has moved here opens with what has come; not at all if some of it is missing;
// and empty if it was lost meanwhile, which the catalog knows.
func TestPlaceArrives(t *testing.T) {
	moving := topology.Assignment{Primary: 2, Epoch: 5, MoveTarget: 1, MoveID: 7}
	all := chunks(t, 7)
	for _, c := range []struct {
		name   string
		chunks [][]byte
		then   func(d *topology.Topology)
		open   bool
		keys   int
	}{
		{"all", all, func(d *topology.Topology) {}, true, 1},
		{"and the source has left", all, func(d *topology.Topology) { d.Members = d.Members[:1] }, true, 1},
		{"and the source was started again meanwhile", all, func(d *topology.Topology) { d.Members[1].Incarnation = 2 }, true, 1},
		{"partial", all[:len(all)-1], func(d *topology.Topology) {}, false, 0},
		{"nothing", nil, func(d *topology.Topology) {}, false, 0},
		{"another move", all, func(d *topology.Topology) { d.Assignments[0].SourceMoveID = 8 }, false, 0},
		{"lost, and perhaps written to after the move", all, func(d *topology.Topology) { d.Assignments[0].SourceMoveID = 0 }, true, 0},
		{"an empty one is lost", nil, func(d *topology.Topology) { d.Assignments[0].SourceMoveID = 0 }, true, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newFollowing(t, theirs)
			r.is(false, 0, 0)
			r.to(moving)
			r.take(7, c.chunks)
			r.is(false, 0, 0)
			r.next(func(d *topology.Topology) {
				d.Assignments[0] = topology.Assignment{Primary: 1, Epoch: 6, SinceEpoch: 6, SourceMoveID: 7}
				c.then(d)
			})
			r.is(c.open, 6, c.keys)
			if n := r.node.Env.Shards[0].Engine.Keys.Load(); n != int64(c.keys) {
				t.Errorf("it is said to have %d keys", n)
			}
			// And if it has been elsewhere, and was lost there.
			r.to(topology.Assignment{Primary: 2, Epoch: 7})
			r.is(false, 0, 0)
			r.to(topology.Assignment{Primary: 1, Epoch: 8, LostAt: 10})
			r.is(true, 8, 0)
		})
	}
}

// A shard that has been elsewhere without this node's knowing does not come back with
// what it had here.
func TestPlaceKeepsNothingOld(t *testing.T) {
	r := newFollowing(t, ours)
	r.put()
	r.to(topology.Assignment{Primary: 1, Epoch: 8, LostAt: 10, LostKeys: 3})
	r.is(true, 8, 0)
	r.put()
	r.is(true, 8, 1)
}

// quick makes the node follow several directories before its shard runs once.
func (r *following) quick(list ...topology.Assignment) {
	r.t.Helper()
	h := r.node.Env.Shards[0]
	for !h.Mailbox.TryLock() {
		runtime.Gosched()
	}
	defer h.Mailbox.Unlock()
	for _, p := range list {
		r.to(p)
	}
}

// A shard that is late to follow does in the end what the newest directory asks for,
// and never serves under an epoch that is over.
func TestPlaceInQuickTurns(t *testing.T) {
	here := func(epoch uint64) topology.Assignment {
		return topology.Assignment{Primary: 1, Epoch: epoch, LostAt: int64(epoch)}
	}
	there := func(epoch uint64) topology.Assignment {
		return topology.Assignment{Primary: 2, Epoch: epoch, LostAt: int64(epoch)}
	}
	for _, first := range []topology.Assignment{ours, theirs} {
		r := newFollowing(t, first)
		if first == ours {
			r.put()
		}
		r.quick(here(6), there(7))
		r.is(false, 0, 0)
		r.quick(here(8), there(9), here(10))
		r.is(true, 10, 0)
		r.put()
		r.quick(there(11), here(12), there(13))
		r.is(false, 0, 0)
		r.quick(there(14), here(15))
		r.is(true, 15, 0)
		r.quick(here(16), here(17))
		r.is(true, 17, 0)
	}
	// What a move has brought is of no use once the shard is elsewhere again.
	r := newFollowing(t, theirs)
	r.to(topology.Assignment{Primary: 2, Epoch: 5, MoveTarget: 1, MoveID: 7})
	r.take(7, chunks(t, 7))
	r.quick(topology.Assignment{Primary: 1, Epoch: 6, SinceEpoch: 6, SourceMoveID: 7}, there(7))
	r.is(false, 0, 0)
	r.on(0, func(e *engine.Engine) {
		if e.Importing(7) || e.Epoch() == 6 {
			t.Errorf("importing: %v, epoch %d", e.Importing(7), e.Epoch())
		}
	})
}

// TestLogUsesPatches checks that a change to a small collection is logged as a patch, not as the whole value.
func TestLogUsesPatches(t *testing.T) {
	log := changelog.New()
	r := &following{rig: newLoggingRig(t, 1, log)}
	r.d = topology.Topology{
		Slots: r.node.Env.Slots, Epoch: 2, ClusterID: "c", Self: 1, Assignments: []topology.Assignment{{Primary: 1, Epoch: 1}},
		Members: []topology.Member{{Number: 1, IncarnationID: 1, Incarnation: 1}},
	}
	set := func(field int) uint64 {
		before := log.Last()
		r.submit(r.call(fields("EXEC"), []string{"HSET", "h", strconv.Itoa(field), strings.Repeat("x", 60)}))
		return log.Last() - before
	}
	r.next(func(d *topology.Topology) {})
	for field := range 100 {
		set(field)
	}
	if patch := set(100); patch > 400 {
		t.Errorf("HSET takes %d bytes of the log, want at most 400", patch)
	}
}
