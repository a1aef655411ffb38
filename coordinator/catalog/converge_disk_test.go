package catalog

import (
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// storage is the shard data of a simulated process. A shard's data is a number that increases with each write.
type storage struct {
	disk             uint64         // 0 if the process has no disk
	stored           map[int]onDisk // by shard
	open             map[int]uint64 // the epoch of each shard that the process serves
	moved            map[uint64]int // data received by moves, by move ID
	sealed           map[int]uint64 // the epoch of each shard that is sealed for a switchover
	switchoverTarget *process       // the target of the switchover in progress, or nil
	restartDeadline  int64          // deadline for handing off shards in a graceful restart, or 0
}

type onDisk struct {
	topology.StoredShard
	data int
}

func newStorage(disk bool) storage {
	s := storage{stored: map[int]onDisk{}, open: map[int]uint64{}, moved: map[uint64]int{}, sealed: map[int]uint64{}}
	if disk {
		s.disk = 1
	}
	return s
}

func (p *process) join(now int64) *Entry {
	p.m.DiskID = p.disk
	join := NewJoin(p.m, nil, now)
	for _, i := range slices.Sorted(maps.Keys(p.stored)) {
		AddStoredShards(join, []topology.StoredShard{p.stored[i].StoredShard})
	}
	return join
}

func (p *process) store(stored topology.StoredShard, data int) {
	if p.disk != 0 {
		p.stored[stored.Shard] = onDisk{stored, data}
	}
}

// serve opens the shards assigned to p and writes to them.
func (w *clusterWorld) serve(p *process, m *Member) {
	number := m.Number
	if m.State == topology.Down {
		return
	}
	for i := range w.s.Shards() {
		a := w.s.Assignment(i)
		if a.Primary != number {
			if a.MoveTarget != number {
				delete(p.stored, i)
			}
			delete(p.open, i)
			continue
		}
		if p.open[i] != a.Epoch {
			if w.rng.IntN(4) == 0 {
				continue // The process learns of the assignment later.
			}
			data := 0
			if stored, ok := p.stored[i]; ok && a.Matches(stored.StoredShard) {
				data = stored.data
				w.fromDisk++
			} else if a.FromSwitchover() {
				data = p.replication.standby[a.PromotedFrom].get(i, &a)
				w.switchedOver++
			} else if a.PromotedFrom != 0 && a.SinceEpoch < a.Epoch {
				data = p.replication.standby[a.PromotedFrom].get(i, &a)
				w.failedOver++
			} else if a.SourceMoveID != 0 && a.SinceEpoch == a.Epoch {
				data = p.moved[a.SourceMoveID]
			}
			if data != w.written[i] {
				w.t.Fatalf("shard %d opened on node %d with data %d, want %d: %+v, %+v",
					i, number, data, w.written[i], a, p.stored[i])
			}
			p.open[i] = a.Epoch
			p.store(topology.StoredShard{Shard: i, Epoch: a.Epoch}, data)
			w.replicateWrite(p, m.IncarnationID, i, &a, data)
		}
		if w.stalled(p) {
			continue
		}
		if p.sealed[i] == a.Epoch {
			continue
		}
		if a.MoveTarget == 0 || w.now < w.moves[a.MoveID] { // Otherwise the shard is sealed.
			w.written[i]++
			p.store(topology.StoredShard{Shard: i, Epoch: a.Epoch}, w.written[i])
			w.replicateWrite(p, m.IncarnationID, i, &a, w.written[i])
		}
	}
}

// transfer copies a shard's data to the move's target, and reports whether the target has the data.
func (w *clusterWorld) transfer(shard int) bool {
	a := w.s.Assignment(shard)
	from, to := w.processOf(a.Primary), w.processOf(a.MoveTarget)
	if to == nil {
		return false
	}
	if _, received := to.moved[a.MoveID]; received {
		return true
	}
	if from == nil || from.open[shard] != a.Epoch || w.stalled(to) {
		return false
	}
	w.replicateMove(to, w.s.ByNumber(a.MoveTarget).IncarnationID, a.MoveID, w.written[shard])
	to.moved[a.MoveID] = w.written[shard]
	to.store(topology.StoredShard{Shard: shard, MoveID: a.MoveID}, w.written[shard])
	return true
}

// processOf returns the process that is member n's current incarnation, or nil if it is not running.
func (w *clusterWorld) processOf(n topology.MemberNumber) *process {
	m := w.s.ByNumber(n)
	for _, p := range w.nodes {
		if m != nil && p.m.ID == m.ID && p.m.Incarnation == m.Incarnation && p.up && !p.removed {
			return p
		}
	}
	return nil
}

func (w *clusterWorld) assignments() (assignments []topology.Assignment) {
	for i := range w.s.Shards() {
		assignments = append(assignments, w.s.Assignment(i))
	}
	return assignments
}

// checkLoss verifies that a shard loses its data only if the data existed only in memory, or if an operator removed the
// shard's primary.
func (w *clusterWorld) checkLoss(before []topology.Assignment, replicated []bool, e *Entry, r Result) {
	join := e.GetJoin().GetMember()
	if r.Refused == DataAbandoned {
		for _, p := range w.nodes {
			if p.m.ID == string(join.GetId()) && p.disk == join.GetDiskId() {
				p.disk++
				p.stored = map[int]onDisk{}
			}
		}
	}
	for i, prev := range before {
		current := w.s.Assignment(i)
		if current.Epoch == prev.Epoch || current.SinceEpoch != current.Epoch || current.SourceMoveID != 0 {
			continue
		}
		if replicated[i] {
			w.t.Fatalf("seed %d: %v lost shard %d even though it has a replica: %+v, then %+v",
				w.seed, e, i, prev, current)
		}
		// After a promotion, the process may have ended before the shard reached its disk.
		if join.GetDiskId() != 0 && w.written[i] > 0 && prev.PromotedFrom == 0 {
			w.t.Fatalf("%v lost shard %d even though it is on disk: %+v, then %+v", e, i, prev, current)
		}
		w.written[i] = 0
	}
}
