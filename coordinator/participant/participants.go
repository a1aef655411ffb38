package participant

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Host gives participants access to their node. Its methods must not block.
type Host interface {
	// Self returns the incarnation that the participants belong to.
	Self() topology.IncarnationID
	// Do runs a task on a shard of this node. If the shard is busy, it is sent a copy of the task instead (see
	// engine.Task.CloneForSend).
	Do(t *engine.Task)
	// Prefetch warms the CPU cache for a prefix of the saga's work, and returns the length of that prefix.
	Prefetch(saga engine.SagaID, work []engine.Work) int
	// SendResponse sends a response to the coordinator of its saga. The response may be lost.
	SendResponse(a *engine.SagaResponse)
	// SendQuery sends a request to the saga's participant in another incarnation. The request may be lost.
	SendQuery(to topology.IncarnationID, o *engine.SagaRequest)
	// Status returns what this node knows about an incarnation.
	Status(p topology.IncarnationID) Status
	// Successor returns the incarnation that now responds for p's votes, and its status. If the same member has
	// restarted and recovered p's data from disk, that is the later incarnation. Otherwise it is p itself, even if
	// another node has adopted p.
	Successor(p topology.IncarnationID) (topology.IncarnationID, Status)
	// AnyMemberMissing reports whether any member is down or unreachable. Such a member may ask for an outcome later
	// even if it has no disk, because its process may be alive.
	AnyMemberMissing() bool
	// Log returns the log that stores prepare records and outcomes. If it is nil, they are lost with the process.
	Log() *changelog.Log
}

// Status is what a node knows about the liveness of an incarnation.
type Status uint8

const (
	Up          Status = iota
	Unreachable        // It is not responding to this node at the moment.
	Partitioned        // It has not responded for seconds but is not down, so it may still be acting.
	Down               // Its lease has expired, but it may return with all of its state.
	Gone               // It has exited permanently, and its in-memory state is lost.
)

// Participants holds the participants of one incarnation. It is safe for concurrent use.
type Participants struct {
	host        Host
	incarnation topology.IncarnationID // the adopted incarnation of another node, or 0 for this node
	onTaskDone  func(*engine.Task)
	// coordinatorOf returns the incarnation that coordinates a saga.
	coordinatorOf func(engine.SagaID) topology.IncarnationID
	suspended     atomic.Bool // see Suspend
	stripes       [numStripes]stripe
}

// numStripes is the number of lock stripes, which reduce contention between event loops.
const numStripes = 16

type stripe struct {
	mu   sync.Mutex
	live map[engine.SagaID]*participant
	eras map[topology.IncarnationID]*eraState
	now  int64 // the time of the latest Tick
	recoveredOutcomes
}

// New returns an empty set of participants. If incarnation is 0, they are the node's own. Otherwise they belong to a
// failed incarnation of another node whose votes this node has adopted, and host.Self must return that incarnation.
func New(
	host Host, incarnation topology.IncarnationID, coordinatorOf func(engine.SagaID) topology.IncarnationID,
) *Participants {
	n := &Participants{host: host, incarnation: incarnation, coordinatorOf: coordinatorOf}
	n.onTaskDone = n.taskDone
	for i := range n.stripes {
		n.stripes[i].live, n.stripes[i].eras = map[engine.SagaID]*participant{}, map[topology.IncarnationID]*eraState{}
	}
	return n
}

func (n *Participants) stripe(id engine.SagaID) *stripe {
	const odd = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio, which spreads consecutive IDs
	return &n.stripes[uint64(id)*odd>>60]
}

// Handle executes a request. If the response is available immediately, Handle returns it, and it stays valid until the
// coordinator's next request to this participant. Otherwise Handle returns nil, and any response is sent later through
// the Host.
func (n *Participants) Handle(o *engine.SagaRequest) *engine.SagaResponse {
	if n.suspended.Load() {
		return nil
	}
	s := n.stripe(o.Saga)
	switch o.Kind {
	case engine.RequestRun:
		return n.run(s, o)
	case engine.RequestCommit, engine.RequestAbort:
		end := n.commit
		if o.Kind == engine.RequestAbort {
			end = n.abort
		}
		if a := end(s, o); !o.NoResponse {
			return a
		}
	case engine.RequestResolve:
		s.mu.Lock()
		if p := s.live[o.Saga]; p != nil && p.attempt == o.Attempt {
			p.coordinatorFailed = true
		}
		s.mu.Unlock()
	case engine.RequestQueryVote:
		n.handleVoteRequest(s, o)
	case engine.RequestVoteYes, engine.RequestVoteNo:
		n.handleVote(s, o)
	case engine.RequestDecline:
		for i := range o.Work {
			n.host.Do(&engine.Task{
				Kind: engine.TaskAbort, Saga: o.Saga, Now: o.Now, Work: engine.Work{Shard: o.Work[i].Shard},
			})
		}
	}
	return nil
}

// run starts a round, or repeats the response if the round has already finished.
func (n *Participants) run(s *stripe, o *engine.SagaRequest) *engine.SagaResponse {
	s.mu.Lock()
	era := s.era(n.coordinatorOf(o.Saga))
	era.advance(s, o.Era) // Do this first, because it may forget this saga's previous attempt.
	p := s.live[o.Saga]
	if era.isStale(o) || p != nil && (p.attempt > o.Attempt || p.attempt < o.Attempt && p.dispatching) {
		s.mu.Unlock()
		return nil
	}
	var previous *participant
	if p != nil && p.attempt < o.Attempt {
		if !p.ended() {
			previous = p
		}
		p = nil
	}
	if p == nil && o.Round != 1 {
		s.mu.Unlock()
		return &engine.SagaResponse{Kind: engine.ResponseWrongNode, Saga: o.Saga, Attempt: o.Attempt, Round: o.Round}
	}
	if p == nil {
		p = newParticipant(o)
		p.logged = n.host.Log() != nil
		s.live[o.Saga] = p
	}
	// After a yes vote, the participants decide and the coordinator may not continue.
	if p.state != idle || p.number+1 != o.Round || p.votedYes {
		defer s.mu.Unlock()
		return p.respondToDuplicate(o)
	}
	work := p.beginRound(o)
	// The response must not be written after the lock is released, because Tick copies it.
	p.response.From = n.host.Self()
	if p.logged {
		p.addLocks(o.Work)
	}
	s.mu.Unlock()
	if previous != nil {
		n.endBranches(previous, engine.TaskRetry, o.Now)
	}
	return n.dispatch(s, p, o, work)
}

// dispatch gives each shard its task.
func (n *Participants) dispatch(
	s *stripe, p *participant, o *engine.SagaRequest, work []engine.Work,
) *engine.SagaResponse {
	ended, prefetched := 0, 0
	for i := range work {
		if i == prefetched {
			prefetched += n.host.Prefetch(o.Saga, work[i:])
		}
		w, t := &work[i], &p.task
		*t = engine.Task{
			Saga: o.Saga, Attempt: o.Attempt, Now: o.Now, Work: *w, Round: o.Round, Index: i,
			First: o.Round == 1 || !p.hasBranch(w.Shard), Proto: o.Proto, ReadOnly: o.ReadOnly,
			DiscardReplies: o.DiscardReplies,
			Limits:         o.Limits, Done: n.onTaskDone,
			Outcome: engine.Outcome{Out: p.response.Out, Ends: p.response.Ends, Budget: p.budget},
		}
		if t.First {
			p.branches = append(p.branches, engine.Work{Shard: w.Shard, Epoch: w.Epoch})
		}
		if n.host.Do(t); t.Result != engine.Waiting {
			ended++
		}
		p.collect(t)
	}
	p.task = engine.Task{}
	s.mu.Lock()
	p.dispatching = false
	p.pending -= ended
	if p.abortRequested {
		s.finish(n, p, aborted, true)
		s.mu.Unlock()
		n.endBranches(p, engine.TaskAbort, o.Now)
		return p.outcome()
	}
	defer s.mu.Unlock()
	if p.pending > 0 {
		return nil
	}
	return n.completeRound(p)
}

// completeRound finishes a round, logs the prepare record if there is one, and returns the response. The output gate
// holds the response until that record is committed.
func (n *Participants) completeRound(p *participant) *engine.SagaResponse {
	a := p.completeRound()
	if p.logged && p.prepared && !p.prepareLogged && a.Kind == engine.ResponseRan {
		n.host.Log().Prepare(n.logID(p), p.prepareMetadata())
		p.prepareLogged = true
	}
	return a
}

// logOutcome logs the outcome of a participant. It must be called before the outcome is revealed.
func (n *Participants) logOutcome(p *participant, commit bool) {
	if log := n.host.Log(); log != nil && (p.prepareLogged || p.wrote && commit) {
		p.prepareLogged, p.wrote = false, false
		log.Decide(n.logID(p), commit)
	}
}

func (p *participant) hasBranch(shard int) bool {
	return slices.ContainsFunc(p.branches, func(w engine.Work) bool { return w.Shard == shard })
}

// taskDone handles the completion of a task that had to wait. It runs on the task's shard.
func (n *Participants) taskDone(t *engine.Task) {
	s := n.stripe(t.Saga)
	s.mu.Lock()
	p := s.live[t.Saga]
	if p == nil || p.attempt != t.Attempt || p.number != t.Round || p.state != running {
		s.mu.Unlock()
		return
	}
	p.delayed = append(p.delayed, t)
	if p.pending--; p.pending > 0 || p.dispatching {
		s.mu.Unlock()
		return
	}
	a := n.completeRound(p).Clone()
	s.mu.Unlock()
	n.host.SendResponse(a)
}

// commit makes the attempt's changes final.
func (n *Participants) commit(s *stripe, o *engine.SagaRequest) *engine.SagaResponse {
	s.mu.Lock()
	s.era(n.coordinatorOf(o.Saga)).advance(s, o.Era)
	p, kept := s.find(o), o.RetainOutcome
	switch {
	case p == nil || p.attempt != o.Attempt: // The participant was lost with the previous incarnation.
	case p.ended():
		if o.RetainOutcome {
			p.pinned = true
		} else if o.NoResponse {
			// A commit that expects no response means that the saga has ended everywhere. Any other commit may be older
			// than the request to retain the outcome, so it must not unpin.
			s.unpin(n, p, o.Era)
		}
		kept = p.pinned
	case p.state == running:
		s.mu.Unlock()
		return nil // This appears to be a duplicate from an older attempt.
	case o.NoResponse && !p.prepared:
		delete(s.live, o.Saga) // No one will ask for the outcome of a read-only saga.
		s.mu.Unlock()
		n.endBranches(p, engine.TaskCommit, o.Now)
		p.recycle()
		return nil
	default:
		p.era = o.Era
		s.finish(n, p, committed, o.RetainOutcome)
		s.mu.Unlock()
		n.endBranches(p, engine.TaskCommit, o.Now)
		s.mu.Lock()
	}
	s.mu.Unlock()
	return &engine.SagaResponse{Kind: engine.ResponseCommitted, Saga: o.Saga, Attempt: o.Attempt, OutcomeRetained: kept}
}

// abort rolls the attempt back, unless its participants are deciding among themselves.
func (n *Participants) abort(s *stripe, o *engine.SagaRequest) *engine.SagaResponse {
	how := engine.TaskAbort
	if o.WillRetry {
		how = engine.TaskRetry
	}
	s.mu.Lock()
	s.era(n.coordinatorOf(o.Saga)).advance(s, o.Era)
	p := s.find(o)
	switch {
	case p != nil && p.attempt == o.Attempt && p.ended():
		if p.state == aborted { // A commit stays pinned until the coordinator confirms that it knows about it.
			s.unpin(n, p, o.Era)
		}
		defer s.mu.Unlock()
		return p.outcome()
	case p != nil && p.attempt == o.Attempt && p.votedYes:
		s.mu.Unlock()
		return nil
	case p != nil && p.attempt <= o.Attempt && p.dispatching:
		p.abortRequested = true
		s.mu.Unlock()
		return nil
	case p != nil && p.attempt > o.Attempt:
		s.mu.Unlock()
		return &engine.SagaResponse{Kind: engine.ResponseAborted, Saga: o.Saga, Attempt: o.Attempt}
	}
	previous := s.refuse(n, o, false)
	s.mu.Unlock()
	if previous != nil {
		n.endBranches(previous, how, o.Now)
	}
	return &engine.SagaResponse{Kind: engine.ResponseAborted, Saga: o.Saga, Attempt: o.Attempt}
}

// endBranches commits or rolls back the participant's branch on each shard.
func (n *Participants) endBranches(p *participant, how engine.TaskKind, now int64) {
	n.logOutcome(p, how == engine.TaskCommit)
	t, prefetched := &p.task, 0
	for i := range p.branches {
		if i == prefetched {
			prefetched += n.host.Prefetch(p.saga, p.branches[i:])
		}
		*t = engine.Task{Kind: how, Saga: p.saga, Attempt: p.attempt, Now: now, Work: p.branches[i]}
		n.host.Do(t)
	}
	p.branches, p.task = p.branches[:0], engine.Task{}
	p.ending.Store(false)
}

// Live returns the number of participants that have not ended.
func (n *Participants) Live() int { return n.count(func(p *participant) bool { return !p.ended() }) }

// HasUnlogged reports whether any live participant started while the node had no log.
func (n *Participants) HasUnlogged() bool {
	return n.count(func(p *participant) bool { return !p.ended() && !p.logged }) > 0
}

func (n *Participants) count(match func(*participant) bool) (count int) {
	for i := range n.stripes {
		s := &n.stripes[i]
		s.mu.Lock()
		for _, p := range s.live {
			if match(p) {
				count++
			}
		}
		s.mu.Unlock()
	}
	return count
}
