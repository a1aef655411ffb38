package sim

import (
	"log/slog"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/coordinator/recovery"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// storage is a process's log on the disk of its node. What it has not written when it crashes is lost, and so
// must be all that depends on it: nothing of that leaves the process before, see gate.
type storage struct {
	p              *process
	store          *persist.Store            // nil: the node has no disk
	log            *changelog.Log            // nil: likewise
	written        uint64                    // position in the log
	writeScheduled bool                      // it will write what there is
	changed        map[changelog.Saga]bool   // that have changed something; false: and are prepared, which is written
	preparedAt     map[changelog.Saga]uint64 // where the log says that they are prepared
	recoveredTxns  *coordinator.RecoveredTxns
	recovered      map[int]replay.Shard // what an earlier process had, until the directory tells what to do with it
	waiting        []output
	recoveryPoints *recovery.Node // nil: there are no blackouts
	driver         *storeDriver   // nil: nothing is synced but for marks, and the disk never fails
	replicationState
}

// output waits for the log to be written up to a position.
type output struct {
	after uint64
	leave func()
}

// open begins to write to the node's disk, and reads what is there.
func (s *storage) open(p *process) {
	if s.p = p; p.node.disk == nil {
		return
	}
	log := changelog.New()
	log.EnablePatches(1) // also of the smallest collections, as here all are
	o := persist.Options{FS: p.node.disk, Log: log, Makers: shard.Makers(), Logger: slog.New(slog.DiscardHandler), Policy: persist.Never}
	s.driver = newStoreDriver(p, &o)
	store, found, err := persist.Open(o)
	if err != nil {
		p.w.fail("node %d cannot read its disk: %v", p.number, err)
		return
	}
	s.store, s.log, s.recovered, s.changed = store, log, found.Shards, map[changelog.Saga]bool{}
	s.preparedAt = map[changelog.Saga]uint64{}
	p.env.Log, s.written = log, s.log.Last()
	if s.replicas = map[*process]*replica{}; p.w.ledger != nil {
		s.recoveryPoints = p.newRecoveryNode()
	}
	s.driver.start()
	s.log.AddReader(func(r *changelog.Reader, records []byte, end uint64) {
		if r.Commit(end); !p.w.o.RealCatalog {
			s.written = end
		}
		if err := changelog.Each(records, func(r *changelog.Record) error {
			if r.Kind == changelog.Prepared {
				s.changed[r.Saga], s.preparedAt[r.Saga] = false, end-uint64(len(records)-r.End)
			}
			return nil
		}); err != nil {
			p.w.fail("node %d: %v", p.number, err)
		}
	})
	for i := range found.Prepared {
		p.w.Stats.Recovered++
		s.changed[found.Prepared[i].Saga] = false
		p.w.trace("node %d: saga %d was prepared", p.number, found.Prepared[i].ID)
	}
	if s.recoveredTxns, err = coordinator.NewRecoveredTxns(0, &found.State); err != nil {
		p.w.fail("node %d: %v", p.number, err)
	}
}

// close ends the process's use of the disk. What it has not written is lost.
func (s *storage) close() {
	n := s.p.node
	if s.store == nil {
		return
	}
	if s.driver != nil {
		s.driver.stop()
	} else {
		n.disk = n.disk.AfterProcessExit() // without what the store still writes
	}
	if s.p.image == nil {
		s.p.image = n.disk
	}
	_ = s.store.Close()
	for _, retained := range s.recovered {
		retained.KS.Close()
	}
	s.free()
	for _, r := range s.replicas { // the order has no effect
		if !r.ended {
			r.end().Close()
		}
	}
}

// last returns the position of what the process has done last.
func (s *storage) last() uint64 {
	if s.log == nil {
		return 0
	}
	return s.log.Last()
}

// gate lets output leave the process once its log is written up to a position.
func (s *storage) gate(after uint64, leave func()) {
	if s.log == nil || after <= s.written {
		leave()
		return
	}
	s.waiting = append(s.waiting, output{after, leave})
}

// settle is called when something may have changed. It sees to it that the log is written, a little later.
func (s *storage) scheduleWrite() {
	p := s.p
	if s.log == nil || s.writeScheduled || s.log.Last() <= s.written {
		return
	}
	s.writeScheduled = true
	ms := p.w.delay()
	if p.w.chance(slowWriteRate) {
		ms = p.w.rng.Int64N(maxWriteDelay)
	}
	p.after(ms, func() {
		if s.writeScheduled = false; p.superseded && !p.w.o.RealCatalog || p.node.replaced && !p.w.o.Replicated {
			return
		}
		s.log.Flush()
		s.release()
	})
}

// release lets the output go that need not wait any more.
func (s *storage) release() {
	if w := s.p.w; w.o.RealCatalog {
		s.written = s.log.Committed()
		w.checkInSyncReplicas()
	}
	waiting := s.waiting
	s.waiting = nil
	for _, o := range waiting {
		s.gate(o.after, o.leave)
	}
	s.p.conns.release(s.written)
}

const (
	// slowWrites is how often records wait for up to writeMost milliseconds before they are written.
	slowWriteRate = 0.1
	maxWriteDelay = 200
)

// folder is the number of the node's folder, 0: it has no disk.
func (s *storage) dataDirID() uint64 {
	if s.driver != nil && s.p.w.o.Replicated { // each process has a new disk
		return s.p.incarnation<<16 | uint64(s.p.number)
	}
	if s.log == nil || s.p.w.o.Replicated {
		return 0
	}
	return uint64(s.p.number)
}

// has tells whether the disk has the data of a shard.
func (s *storage) hasShard(shard int, assigned *topology.Assignment) bool {
	retained, ok := s.recovered[shard]
	return ok && assigned.Matches(topology.StoredShard{Shard: shard, Epoch: retained.Epoch, MoveID: retained.Move})
}

// revive opens a shard with what an earlier process had, if that is its data; false: it is not.
func (s *shardNode) openRecovered(assigned *topology.Assignment) bool {
	p := s.p
	if assigned.FromSwitchover() && p.w.o.RealCatalog {
		return s.openAfterSwitchover(assigned)
	}
	if assigned.FromSwitchover() {
		return s.openFromImage(assigned)
	}
	if assigned.PromotedFrom != 0 {
		return s.openPromoted(assigned)
	}
	retained, ok := p.recovered[s.index]
	if !ok {
		return false
	}
	its := p.hasShard(s.index, assigned)
	delete(p.recovered, s.index)
	defer p.recoveredTxns.ShardDone(s.index)
	if !its {
		retained.KS.Close()
		return false
	}
	s.engine.Adopt(retained.KS, changelog.Retained, p.clock())
	s.restorePrepared(p.recoveredTxns)
	return true
}

// restore gives a shard its prepared sagas back.
func (s *shardNode) restorePrepared(txns *coordinator.RecoveredTxns) {
	before, early := s.overdue(), s.earlyExpiries()
	if err := txns.RestoreShard(s.index, s.engine); err != nil {
		s.p.w.fail("node %d, shard %d: %v", s.p.number, s.index, err)
	}
	if !s.p.superseded { // what those have set or deleted ends with them
		s.overdueAtOpen = slices.DeleteFunc(s.overdue(), func(key string) bool { return !slices.Contains(before, key) })
		s.overdueDeleted = slices.DeleteFunc(before, func(key string) bool { return slices.Contains(s.overdueAtOpen, key) })
		s.early = early
	}
}

// drop forgets a shard that an earlier process had, and another node has now.
func (s *storage) drop(index int) {
	if retained, ok := s.recovered[index]; ok {
		delete(s.recovered, index)
		retained.KS.Close()
		s.p.shard(index).engine.Changelog().Close()
		s.recoveredTxns.ShardDone(index)
	}
}

// ran notes that a saga has run a task.
func (s *storage) noteTask(t *engine.Task) {
	id := changelog.Saga{ID: uint64(t.Saga), Attempt: t.Attempt}
	if _, known := s.changed[id]; s.log != nil && t.Wrote && !known {
		s.changed[id] = true
	}
}

// commits notes that a saga commits on a shard. If it was prepared, the others know too.
func (s *storage) noteCommit(t *engine.Task) {
	o := s.p.w.calls[t.Saga]
	id := changelog.Saga{ID: uint64(t.Saga), Attempt: t.Attempt}
	switch wrote, known := s.changed[id]; {
	case o == nil || o.point == nil || o.attempt != t.Attempt:
	case !known && s.p.w.firstPreparer(id) != nil: // whoever takes over from this heir commits it too
		was := s.p.w.firstPreparer(id)
		o.point.readOnly = o.waits
		o.point.dependsOn(was, was.preparedAt[id])
	case wrote || !known:
		o.point.readOnly = !wrote || o.waits // a place in a queue is not in the log
		o.point.dependsOn(s.p, s.last())
	default: // the only participant decides by itself, even if no partner has its promise yet
		o.point.readOnly = o.waits
		o.point.dependsOn(s.p, s.preparedAt[id])
	}
}

// depends notes that what happened at a moment is lost if the process crashes before it has written so much.
func (m *historyEntry) dependsOn(p *process, after uint64) {
	if p.log != nil && after > p.written {
		m.at, m.after = p, after
	}
}

// forget takes back what has happened beyond the end of the process's log. Nobody may have heard of it.
func (s *storage) discardHistoryAfter(end uint64) {
	p, w := s.p, s.p.w
	retained := w.history[:0:0]
	for _, m := range w.history {
		if m.at != p || m.after <= end || m.readOnly && m.op.replied && !m.op.noEffect {
			retained = append(retained, m)
			continue
		}
		w.Stats.Discarded++
		w.trace("is forgotten: %v", m.op)
		if o := m.op; o != nil {
			if o.replied && !o.unknown && !(o.noEffect && p.superseded) { // which may commit what its successor has said no to
				w.fail("its client has the reply, and it is not on the disk: %v", o)
			}
			o.point = nil
		}
	}
	w.history = retained
}
