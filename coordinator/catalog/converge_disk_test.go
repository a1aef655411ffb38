package catalog

import (
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// storage is what a process of a clusterWorld has of shards. Their data is a number, which grows with each write.
type storage struct {
	disk             uint64         // 0: there is none
	stored           map[int]onDisk // by shard
	open             map[int]uint64 // epochs of the shards that it serves
	moved            map[uint64]int // data by the move that has brought it
	sealed           map[int]uint64 // shards that are being handed over, with their epochs
	switchoverTarget *process       // that is to get them, nil: none are
	restartDeadline  int64          // until when it tries to hand over what it has, before it ends; 0: it does not end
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

func (p *process) store(k topology.StoredShard, data int) {
	if p.disk != 0 {
		p.stored[k.Shard] = onDisk{k, data}
	}
}

// serve opens the shards that a process has, and writes to them.
func (w *clusterWorld) serve(p *process, m *Member) {
	number := m.Number
	if m.State == topology.Down {
		return
	}
	for i := range w.s.Shards() {
		now := w.s.Assignment(i)
		if now.Primary != number {
			if now.MoveTarget != number {
				delete(p.stored, i)
			}
			delete(p.open, i)
			continue
		}
		if p.open[i] != now.Epoch {
			if w.rng.IntN(4) == 0 {
				continue // it hears of it later
			}
			data := 0
			if k, ok := p.stored[i]; ok && now.Matches(k.StoredShard) {
				data = k.data
				w.fromDisk++
			} else if now.FromSwitchover() {
				data = p.replication.standby[now.PromotedFrom].get(i, &now)
				w.switchedOver++
			} else if now.PromotedFrom != 0 && now.SinceEpoch < now.Epoch {
				data = p.replication.standby[now.PromotedFrom].get(i, &now)
				w.failedOver++
			} else if now.SourceMoveID != 0 && now.SinceEpoch == now.Epoch {
				data = p.moved[now.SourceMoveID]
			}
			if data != w.written[i] {
				w.t.Fatalf("shard %d opens at node %d with data %d, not %d: %+v, %+v", i, number, data, w.written[i], now, p.stored[i])
			}
			p.open[i] = now.Epoch
			p.store(topology.StoredShard{Shard: i, Epoch: now.Epoch}, data)
			w.replicateWrite(p, m.IncarnationID, i, &now, data)
		}
		if w.stalled(p) {
			continue
		}
		if p.sealed[i] == now.Epoch {
			continue
		}
		if now.MoveTarget == 0 || w.now < w.moves[now.MoveID] { // else it is sealed
			w.written[i]++
			p.store(topology.StoredShard{Shard: i, Epoch: now.Epoch}, w.written[i])
			w.replicateWrite(p, m.IncarnationID, i, &now, w.written[i])
		}
	}
}

// bring gives a shard's data to the target of its move, and tells whether it is there.
func (w *clusterWorld) transfer(shard int) bool {
	now := w.s.Assignment(shard)
	from, to := w.processOf(now.Primary), w.processOf(now.MoveTarget)
	if to == nil {
		return false
	}
	if _, there := to.moved[now.MoveID]; there {
		return true
	}
	if from == nil || from.open[shard] != now.Epoch || w.stalled(to) {
		return false
	}
	w.replicateMove(to, w.s.ByNumber(now.MoveTarget).IncarnationID, now.MoveID, w.written[shard])
	to.moved[now.MoveID] = w.written[shard]
	to.store(topology.StoredShard{Shard: shard, MoveID: now.MoveID}, w.written[shard])
	return true
}

// of returns the process that the catalog has for a member, nil if it does not run.
func (w *clusterWorld) processOf(n topology.MemberNumber) *process {
	m := w.s.ByNumber(n)
	for _, p := range w.nodes {
		if m != nil && p.m.ID == m.ID && p.m.Incarnation == m.Incarnation && p.up && !p.removed {
			return p
		}
	}
	return nil
}

func (w *clusterWorld) assignments() (all []topology.Assignment) {
	for i := range w.s.Shards() {
		all = append(all, w.s.Assignment(i))
	}
	return all
}

// checkLoss: a shard's data is lost only with a process that has it in memory only, or if it is given up.
func (w *clusterWorld) checkLoss(before []topology.Assignment, safe []bool, e *Entry, r Result) {
	join := e.GetJoin().GetMember()
	if r.Refused == DataAbandoned {
		for _, p := range w.nodes {
			if p.m.ID == string(join.GetId()) && p.disk == join.GetDiskId() {
				p.disk++
				p.stored = map[int]onDisk{}
			}
		}
	}
	for i, was := range before {
		now := w.s.Assignment(i)
		if now.Epoch == was.Epoch || now.SinceEpoch != now.Epoch || now.SourceMoveID != 0 {
			continue
		}
		if safe[i] {
			w.t.Fatalf("seed %d: %v loses shard %d, of which there is a copy: %+v, then %+v", w.seed, e, i, was, now)
		}
		if join.GetDiskId() != 0 && w.written[i] > 0 && was.PromotedFrom == 0 { // else its process may have ended before the disk had it
			w.t.Fatalf("%v loses the data of shard %d, which is on a disk: %+v, then %+v", e, i, was, now)
		}
		w.written[i] = 0
	}
}
