package sim

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
)

// shardNode is a shard's actor at one process.
type shardNode struct {
	p              *process
	index          int
	engine         *engine.Engine
	importedMove   uint64   // the move that has brought its data, 0: none
	undoneExpiries []string // keys that had ended, and whose end is undone just now
	overdueAtOpen  []string // keys whose time had come in the data that it opens with
	overdueDeleted []string // as lingering, but a prepared saga has removed them
	early          []earlyExpiry
	stalledUntil   int64
	backlog        []func() // what has come meanwhile
}

func newShardNode(p *process, i int) *shardNode {
	s := &shardNode{p: p, index: i, engine: p.w.o.Setup.engine(i, p.log.Shard(i))}
	s.engine.SetCoordinators(i, responseCounter{p})
	s.observeExpiry()
	return s
}

// enter opens a shard that this node has from now on.
func (s *shardNode) open(assigned *topology.Assignment) {
	e, w := s.engine, s.p.w
	if !e.Closed() && e.Epoch() == assigned.Epoch {
		return
	}
	if assigned.PromotedFrom != 0 {
		s.close() // it may have been here before, and have missed the directories since
	}
	if s.openRecovered(assigned) {
		if w.o.RealCatalog {
			e.AbortImport() // of a move that has ended with its source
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
		if w.o.Replicated {
			w.fail("shard %d is lost", s.index)
		}
		w.recordShardLoss(s.index)
	}
	s.importedMove = 0
	w.trace("node %d opens shard %d under %d", s.p.number, s.index, assigned.Epoch)
	e.Open(assigned.Epoch)
	w.checkOpen(s)
}

// leave closes a shard that another node has.
func (s *shardNode) close() {
	if s.engine.Closed() {
		return
	}
	s.p.w.trace("node %d closes shard %d", s.p.number, s.index)
	s.engine.Close()
	s.engine.EndExport(false)
}

// opened checks that a shard is open once, and never under an older epoch again.
func (w *World) checkOpen(s *shardNode) {
	if s.p.superseded {
		return // it does not know yet, and serves nobody
	}
	if s.engine.Epoch() <= w.lastEpoch[s.index] {
		w.fail("shard %d is opened under the epoch %d after %d", s.index, s.engine.Epoch(), w.lastEpoch[s.index])
	}
	w.lastEpoch[s.index] = s.engine.Epoch()
	for _, n := range w.nodes[1:] {
		if n.p == nil || n.p == s.p || n.p.shards[s.index] == nil || n.p.superseded {
			continue
		}
		if o := n.p.shards[s.index].engine; !o.Closed() && !o.Sealed() {
			w.fail("shard %d is open at node %d and at node %d", s.index, s.p.number, n.number)
		}
	}
}

// tick is the shard's own.
func (s *shardNode) tick() {
	if s.p.w.chance(s.p.w.o.Faults.Stall) {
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

// timing is how far a shard's time may be ahead of real time. It advances as that does,
// whoever has the shard and whatever the clocks of other nodes say, but for the hundredth
// by which it approaches its owner's clock. Once a clock has jumped that is not checked any more.
type clockBound struct {
	known    bool
	maxAhead int64 // at the time of at
	at       int64
}

func (t *clockBound) check(s *shardNode) {
	w, ahead := s.p.w, s.engine.KS.Now()-s.p.w.now
	if !t.known {
		*t = clockBound{true, ahead, w.now}
	}
	const slack = 2 * maxFastDelay // of a message that was under way with the time
	if limit := t.maxAhead + (w.now-t.at)/100 + slack; ahead > limit && w.Stats.Jumps == 0 {
		w.fail("the time of shard %d is %d ms ahead, and should be %d at most", s.index, ahead, limit)
	}
}

// idle tells whether the shard can run something at once.
func (s *shardNode) idle() bool { return s.p.w.now >= s.stalledUntil && len(s.backlog) == 0 }

// take runs f on the shard, after its pause, and after what has come before.
func (s *shardNode) enqueue(f func()) {
	if s.idle() {
		s.do(f)
		return
	}
	if s.backlog = append(s.backlog, f); len(s.backlog) == 1 {
		s.p.after(max(s.stalledUntil-s.p.w.now, 0), s.catchUp)
	}
}

func (s *shardNode) catchUp() {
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

func (s *shardNode) do(f func()) {
	w := s.p.w
	if s.p.dead {
		return
	}
	if e := s.engine; !e.Closed() && e.Epoch() < w.lastEpoch[s.index] && !e.Sealed() && !s.p.superseded {
		w.fail("shard %d runs at node %d under %d after %d", s.index, s.p.number, e.Epoch(), w.lastEpoch[s.index])
	}
	f()
	s.settle()
}

// settle is called after whatever the shard has done.
func (s *shardNode) settle() {
	s.engine.Flush()
	s.p.scheduleWrite()
}

// carryOut has the shard carry out a task, and notes what the call's moment is.
func (s *shardNode) runTask(t *engine.Task) {
	e, w := s.engine, s.p.w
	crowded, alone := e.HasSharedKeys(), e.LockUpgradeWaits
	if t.Kind != engine.TaskRun {
		w.trace("node %d, shard %d: saga %d ends, %d", s.p.number, t.Shard, t.Saga, t.Kind)
	}
	switch o := w.calls[t.Saga]; {
	case t.Kind == engine.TaskAbort || t.Kind == engine.TaskRetry:
		if o != nil && o.attempt == t.Attempt && o.point != nil {
			o.point.abortedBy = s.p
		}
	case t.Kind != engine.TaskCommit:
	case !s.p.superseded || o == nil || o.at == s.p:
		w.noteCommit(t.Saga, t.Attempt)
		s.p.noteCommit(t)
	default: // its heir's word counts, unless that gets this record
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
	if !crowded && e.HasSharedKeys() {
		w.Stats.SharedLocks++
	}
	w.Stats.ExpiryUpgrades += int(e.LockUpgradeWaits - alone)
}

// ran notes that a task has run.
func (s *shardNode) noteTask(t *engine.Task) {
	w := s.p.w
	s.p.noteTask(t)
	w.noteTask(s.p, t)
	if o := w.calls[t.Saga]; o != nil && o.attempt == t.Attempt && o.point != nil && !o.point.definite {
		s.backdate(o)
	}
}

// heard counts what shards tell coordinators.
type responseCounter struct{ p *process }

// Answer implements engine.Coordinators.
func (h responseCounter) Respond(a *engine.SagaResponse) {
	if a.Kind == engine.ResponseWound {
		h.p.w.Stats.Wounds++
	}
	h.p.sagas.Respond(a)
}
