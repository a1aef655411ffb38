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

// storage manages a process's log on its node's disk. A crash loses all unwritten records, so output that depends on
// them must not leave the process. See gate.
type storage struct {
	p              *process
	store          *persist.Store // nil if the node has no disk
	log            *changelog.Log // nil if the node has no disk
	written        uint64         // the log position up to which records are written
	writeScheduled bool
	// Sagas that have modified data; false once the saga's prepare record is in the log.
	changed       map[changelog.Saga]bool
	preparedAt    map[changelog.Saga]uint64 // the log position of each saga's prepare record
	recoveredTxns *coordinator.RecoveredTxns
	// Shards recovered from disk, held until the topology says whether to reopen or drop them.
	recovered      map[int]replay.Shard
	waiting        []output
	recoveryPoints *recovery.Node // nil in worlds without cluster-wide power losses
	driver         *storeDriver   // if nil, the disk never fails and is synced only for recovery points
	replicationState
}

// output is a message that is held back until the log is written up to a position.
type output struct {
	position uint64
	send     func()
}

// open recovers the contents of the node's disk and starts logging to it.
func (s *storage) open(p *process) {
	if s.p = p; p.node.disk == nil {
		return
	}
	log := changelog.New()
	log.EnablePatches(1) // Patch even the smallest collections, because all collections here are small.
	o := persist.Options{
		FS: p.node.disk, Log: log, Makers: shard.Makers(), Logger: slog.New(slog.DiscardHandler), Policy: persist.Never,
	}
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
		if r.Commit(end); !p.w.opts.RealCatalog {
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
		p.w.trace("node %d: recovered prepared saga %d", p.number, found.Prepared[i].ID)
	}
	if s.recoveredTxns, err = coordinator.NewRecoveredTxns(0, &found.State); err != nil {
		p.w.fail("node %d: %v", p.number, err)
	}
}

// close releases the disk. Records that the process has not written are lost.
func (s *storage) close() {
	n := s.p.node
	if s.store == nil {
		return
	}
	if s.driver != nil {
		s.driver.stop()
	} else {
		n.disk = n.disk.AfterProcessExit() // Exclude whatever the store writes while closing.
	}
	if s.p.image == nil {
		s.p.image = n.disk
	}
	_ = s.store.Close()
	for _, retained := range s.recovered {
		retained.KS.Close()
	}
	s.free()
	for _, r := range s.replicas { // Iteration order does not matter.
		if !r.ended {
			r.end().Close()
		}
	}
}

// last returns the log position of the process's latest change.
func (s *storage) last() uint64 {
	if s.log == nil {
		return 0
	}
	return s.log.Last()
}

// gate calls send once the log is written up to position.
func (s *storage) gate(position uint64, send func()) {
	if s.log == nil || position <= s.written {
		send()
		return
	}
	s.waiting = append(s.waiting, output{position, send})
}

// scheduleWrite arranges for the log to be written after a short delay. It must be called after every event that may
// have appended to the log.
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
		if s.writeScheduled = false; p.superseded && !p.w.opts.RealCatalog || p.node.replaced && !p.w.opts.Replicated {
			return
		}
		s.log.Flush()
		s.release()
	})
}

// release sends the held output whose log position has now been written.
func (s *storage) release() {
	if w := s.p.w; w.opts.RealCatalog {
		s.written = s.log.Committed()
		w.checkInSyncReplicas()
	}
	waiting := s.waiting
	s.waiting = nil
	for _, o := range waiting {
		s.gate(o.position, o.send)
	}
	s.p.conns.release(s.written)
}

const (
	// slowWriteRate is the probability that a log write is delayed by up to maxWriteDelay milliseconds.
	slowWriteRate = 0.1
	maxWriteDelay = 200
)

// dataDirID returns the ID of the node's data directory, or 0 if it has no disk.
func (s *storage) dataDirID() uint64 {
	if s.driver != nil && s.p.w.opts.Replicated { // Each process gets a new disk.
		return s.p.incarnation<<16 | uint64(s.p.number)
	}
	if s.log == nil || s.p.w.opts.Replicated {
		return 0
	}
	return uint64(s.p.number)
}

// hasShard reports whether the disk holds the current data of a shard.
func (s *storage) hasShard(shard int, assigned *topology.Assignment) bool {
	retained, ok := s.recovered[shard]
	return ok && assigned.Matches(topology.StoredShard{Shard: shard, Epoch: retained.Epoch, MoveID: retained.Move})
}

// openRecovered opens the shard with data from a previous process, a failover or a switchover. It returns false if
// there is no current data.
func (s *simShard) openRecovered(assigned *topology.Assignment) bool {
	p := s.p
	if assigned.FromSwitchover() && p.w.opts.RealCatalog {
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
	current := p.hasShard(s.index, assigned)
	delete(p.recovered, s.index)
	defer p.recoveredTxns.ShardDone(s.index)
	if !current {
		retained.KS.Close()
		return false
	}
	s.engine.Adopt(retained.KS, changelog.Retained, p.clock())
	s.restorePrepared(p.recoveredTxns)
	return true
}

// restorePrepared restores the prepared sagas of the shard.
func (s *simShard) restorePrepared(txns *coordinator.RecoveredTxns) {
	before, early := s.overdue(), s.earlyExpiries()
	if err := shard.RestorePrepared(s.engine, txns.PreparedOn(s.index)); err != nil {
		s.p.w.fail("node %d, shard %d: %v", s.p.number, s.index, err)
	}
	if !s.p.superseded { // If a restored saga set or deleted a key, the key's fate depends on the saga's outcome.
		s.overdueAtOpen = slices.DeleteFunc(s.overdue(), func(key string) bool { return !slices.Contains(before, key) })
		s.overdueDeleted = slices.DeleteFunc(before, func(key string) bool {
			return slices.Contains(s.overdueAtOpen, key)
		})
		s.pendingEarlyExpiries = early
	}
}

// drop discards a recovered shard that now belongs to another node.
func (s *storage) drop(index int) {
	if retained, ok := s.recovered[index]; ok {
		delete(s.recovered, index)
		retained.KS.Close()
		s.p.shard(index).engine.Changelog().LogClosed()
		s.recoveredTxns.ShardDone(index)
	}
}

// noteTask records that a saga has run a task.
func (s *storage) noteTask(t *engine.Task) {
	id := changelog.Saga{ID: uint64(t.Saga), Attempt: t.Attempt}
	if _, known := s.changed[id]; s.log != nil && t.Wrote && !known {
		s.changed[id] = true
	}
}

// noteCommit records that a saga commits on a shard, and which log position the commit depends on. A prepared saga
// depends only on its prepare record, because the other participants also know the outcome.
func (s *storage) noteCommit(t *engine.Task) {
	o := s.p.w.calls[t.Saga]
	id := changelog.Saga{ID: uint64(t.Saga), Attempt: t.Attempt}
	switch wrote, known := s.changed[id]; {
	case o == nil || o.point == nil || o.attempt != t.Attempt:
	case !known && s.p.w.firstPreparer(id) != nil:
		// The saga was prepared before a failover, so any later successor commits it too.
		preparer := s.p.w.firstPreparer(id)
		o.point.readOnly = o.waiting
		o.point.dependsOn(preparer, preparer.preparedAt[id])
	case wrote || !known:
		o.point.readOnly = !wrote || o.waiting // Joining a wait queue is not logged.
		o.point.dependsOn(s.p, s.last())
	default: // A sole participant decides on its own, even if no replica holds its prepare record yet.
		o.point.readOnly = o.waiting
		o.point.dependsOn(s.p, s.preparedAt[id])
	}
}

// dependsOn records that the entry is lost if p crashes before its log is written up to position.
func (e *historyEntry) dependsOn(p *process, position uint64) {
	if p.log != nil && position > p.written {
		e.proc, e.position = p, position
	}
}

// discardHistoryAfter removes the history entries that depend on log records after position end. It fails the run if
// any of those entries was already acknowledged to a client.
func (s *storage) discardHistoryAfter(end uint64) {
	p, w := s.p, s.p.w
	retained := w.history[:0:0]
	for _, entry := range w.history {
		if entry.proc != p || entry.position <= end || entry.readOnly && entry.op.replied && !entry.op.noEffect {
			retained = append(retained, entry)
			continue
		}
		w.Stats.Discarded++
		w.trace("discarded from history: %v", entry.op)
		if o := entry.op; o != nil {
			// A superseded process may commit a saga that its successor has voted against.
			if o.replied && !o.unknown && !(o.noEffect && p.superseded) {
				w.fail("acknowledged but not on disk: %v", o)
			}
			o.point = nil
		}
	}
	w.history = retained
}
