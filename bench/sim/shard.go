package sim

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
)

// simShard models the actor of one shard in one process.
type simShard struct {
	p                    *process
	index                int
	engine               *engine.Engine
	importedMove         uint64   // the ID of the move whose data it has imported, or 0
	undoneExpiries       []string // keys whose expiry is being undone by a rollback
	overdueAtOpen        []string // keys that were past their expiry time when the shard opened
	overdueDeleted       []string // overdue keys that a restored prepared saga has removed
	pendingEarlyExpiries []earlyExpiry
	stalledUntil         int64
	backlog              []func() // work that arrived while the shard was stalled
}

func newSimShard(p *process, i int) *simShard {
	s := &simShard{p: p, index: i, engine: p.w.opts.Setup.engine(i, p.log.Shard(i))}
	s.engine.SetCoordinators(i, responseCounter{p})
	s.observeExpiry()
	return s
}

// open opens a shard whose primary this node has become.
func (s *simShard) open(assigned *topology.Assignment) {
	e, w := s.engine, s.p.w
	if !e.Closed() && e.Epoch() == assigned.Epoch {
		return
	}
	if assigned.PromotedFrom != 0 {
		s.close() // If the node skipped a topology, the shard may still be open from an earlier assignment.
	}
	if s.openRecovered(assigned) {
		if w.opts.RealCatalog {
			e.AbortImport() // The move ended when its source failed.
		}
		w.clockBounds[s.index] = clockBound{}
		s.observeExpiry()
		w.recordShardOpen(s, assigned.Epoch)
	} else if s.importedMove != 0 {
		if err := e.EndImport(s.p.clock()); err != nil {
			w.fail("shard %d: %v", s.index, err)
		}
		s.observeExpiry()
		w.recordShardOpen(s, assigned.Epoch)
	} else if assigned.Epoch > 1 && w.now > startTime {
		if w.opts.Replicated {
			w.fail("shard %d is lost", s.index)
		}
		w.recordShardLoss(s.index)
	}
	s.importedMove = 0
	w.trace("node %d opens shard %d at epoch %d", s.p.number, s.index, assigned.Epoch)
	e.Open(assigned.Epoch)
	w.checkOpen(s)
}

// close closes a shard whose primary is now another node.
func (s *simShard) close() {
	if s.engine.Closed() {
		return
	}
	s.p.w.trace("node %d closes shard %d", s.p.number, s.index)
	s.engine.Close()
	s.engine.EndExport(false)
}

// checkOpen checks that a shard is open on only one node and that its epoch always increases.
func (w *World) checkOpen(s *simShard) {
	if s.p.superseded {
		return // The process does not know yet that it was superseded, but it serves no clients.
	}
	if s.engine.Epoch() <= w.lastEpoch[s.index] {
		w.fail("shard %d is opened at epoch %d after epoch %d", s.index, s.engine.Epoch(), w.lastEpoch[s.index])
	}
	w.lastEpoch[s.index] = s.engine.Epoch()
	for _, n := range w.nodes[1:] {
		if n.p == nil || n.p == s.p || n.p.shards[s.index] == nil || n.p.superseded {
			continue
		}
		if o := n.p.shards[s.index].engine; !o.Closed() && !o.Sealed() {
			w.fail("shard %d is open on both node %d and node %d", s.index, s.p.number, n.number)
		}
	}
}

// tick runs the shard's background work and may stall the shard.
func (s *simShard) tick() {
	if s.p.w.chance(s.p.w.opts.Faults.Stall) {
		s.p.w.Stats.Stalls++
		s.stalledUntil = s.p.w.now + s.p.w.rng.Int64N(maxStall)
	}
	if s.p.w.now >= s.stalledUntil {
		s.engine.Tick(s.p.clock())
		s.settle()
		if !s.engine.Closed() && !s.engine.Sealed() && s.engine.Epoch() == s.p.w.lastEpoch[s.index] {
			s.p.w.clockBounds[s.index].check(s)
		}
	}
}

// clockBound limits how far a shard's time may be ahead of true time. A shard's time advances at the rate of true time,
// regardless of which node is its primary and of other nodes' clocks. The one exception is that it may run 1% faster to
// catch up with its primary's clock. The bound is no longer checked once any clock has jumped.
type clockBound struct {
	known    bool
	maxAhead int64 // the shard's lead over true time when the bound was set
	at       int64
}

func (b *clockBound) check(s *simShard) {
	w, ahead := s.p.w, s.engine.KS.Now()-s.p.w.now
	if !b.known {
		*b = clockBound{true, ahead, w.now}
	}
	const slack = 2 * maxFastDelay // allows for the delay of the message that carried the time
	if limit := b.maxAhead + (w.now-b.at)/100 + slack; ahead > limit && w.Stats.Jumps == 0 {
		w.fail("the time of shard %d is %d ms ahead, want at most %d", s.index, ahead, limit)
	}
}

// idle reports whether the shard can run work immediately.
func (s *simShard) idle() bool { return s.p.w.now >= s.stalledUntil && len(s.backlog) == 0 }

// enqueue runs f on the shard once any stall has ended and earlier work has run.
func (s *simShard) enqueue(f func()) {
	if s.idle() {
		s.do(f)
		return
	}
	if s.backlog = append(s.backlog, f); len(s.backlog) == 1 {
		s.p.after(max(s.stalledUntil-s.p.w.now, 0), s.catchUp)
	}
}

func (s *simShard) catchUp() {
	for len(s.backlog) > 0 {
		if s.p.w.now < s.stalledUntil {
			s.p.after(s.stalledUntil-s.p.w.now, s.catchUp)
			return
		}
		f := s.backlog[0]
		s.do(f)
		s.backlog = s.backlog[1:]
	}
}

func (s *simShard) do(f func()) {
	w := s.p.w
	if s.p.dead {
		return
	}
	if e := s.engine; !e.Closed() && e.Epoch() < w.lastEpoch[s.index] && !e.Sealed() && !s.p.superseded {
		w.fail("shard %d runs on node %d at epoch %d after epoch %d",
			s.index, s.p.number, e.Epoch(), w.lastEpoch[s.index])
	}
	f()
	s.settle()
}

// settle flushes the engine and schedules a log write. It must be called after any work on the shard.
func (s *simShard) settle() {
	s.engine.FlushEffects()
	s.p.scheduleWrite()
}

// runTask runs a task on the shard and updates the linearization point of its call.
func (s *simShard) runTask(t *engine.Task) {
	e, w := s.engine, s.p.w
	hadSharedKeys, upgradeWaits := e.HasSharedKeys(), e.LockUpgradeWaits
	if t.Kind != engine.TaskRun {
		w.trace("node %d, shard %d: saga %d ends with task kind %d", s.p.number, t.Shard, t.Saga, t.Kind)
	}
	switch o := w.calls[t.Saga]; {
	case t.Kind == engine.TaskAbort || t.Kind == engine.TaskRetry:
		if o != nil && o.attempt == t.Attempt && o.point != nil {
			o.point.abortedBy = s.p
		}
	case t.Kind != engine.TaskCommit:
	case !s.p.superseded || o == nil || o.proc == s.p:
		w.noteCommit(t.Saga, t.Attempt)
		s.p.noteCommit(t)
	default: // The process has been failed over, so this commit counts only if its record reaches the successor.
		defer func(c lateCommit) {
			c.position = s.p.last()
			s.p.lateCommits = append(s.p.lateCommits, c)
		}(lateCommit{saga: t.Saga, attempt: t.Attempt})
	}
	if done := t.Done; done != nil {
		t.Done = func(t *engine.Task) {
			if t.Result == engine.Ran {
				s.noteTask(t)
			}
			done(t)
		}
	}
	if e.HandleTask(t); t.Kind != engine.TaskRun {
		s.restoreAbortedDeletes()
	} else if t.Result == engine.Ran {
		s.noteTask(t)
	}
	s.settle()
	if !hadSharedKeys && e.HasSharedKeys() {
		w.Stats.SharedLocks++
	}
	w.Stats.ExpiryUpgrades += int(e.LockUpgradeWaits - upgradeWaits)
}

// noteTask records that a task has run.
func (s *simShard) noteTask(t *engine.Task) {
	w := s.p.w
	s.p.noteTask(t)
	w.noteTask(s.p, t)
	if o := w.calls[t.Saga]; o != nil && o.attempt == t.Attempt && o.point != nil && !o.point.definite {
		s.backdate(o)
	}
}

// responseCounter counts the responses that shards send to coordinators and passes them on.
type responseCounter struct{ p *process }

// Respond implements engine.Coordinators.
func (c responseCounter) Respond(resp *engine.SagaResponse) {
	if resp.Kind == engine.ResponseWound {
		c.p.w.Stats.Wounds++
	}
	c.p.sagas.Respond(resp)
}
