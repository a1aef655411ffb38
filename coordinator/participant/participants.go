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
	SendResponse(resp *engine.SagaResponse)
	// SendQuery sends a request to the saga's participant in another incarnation. The request may be lost.
	SendQuery(to topology.IncarnationID, req *engine.SagaRequest)
	// Status returns what this node knows about an incarnation.
	Status(p topology.IncarnationID) Status
	// Successor returns the incarnation that now votes on p's behalf, and its status. If p's member has restarted and
	// recovered p's data from disk, the successor is the member's later incarnation. Otherwise it is p itself, even if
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

// New returns an empty set of participants. If incarnation is 0, the set is the node's own. Otherwise incarnation is a
// failed incarnation that this node has adopted from another node, and host.Self must return it.
func New(
	host Host, incarnation topology.IncarnationID, coordinatorOf func(engine.SagaID) topology.IncarnationID,
) *Participants {
	ps := &Participants{host: host, incarnation: incarnation, coordinatorOf: coordinatorOf}
	ps.onTaskDone = ps.taskDone
	for i := range ps.stripes {
		ps.stripes[i].live, ps.stripes[i].eras =
			map[engine.SagaID]*participant{}, map[topology.IncarnationID]*eraState{}
	}
	return ps
}

func (ps *Participants) stripe(id engine.SagaID) *stripe {
	const goldenRatio = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio, which spreads consecutive IDs
	return &ps.stripes[uint64(id)*goldenRatio>>60]
}

// Handle executes a request. If the response is available immediately, Handle returns it, and it stays valid until the
// coordinator's next request to this participant. Otherwise Handle returns nil, and any response is sent later through
// the Host.
func (ps *Participants) Handle(req *engine.SagaRequest) *engine.SagaResponse {
	if ps.suspended.Load() {
		return nil
	}
	s := ps.stripe(req.Saga)
	switch req.Kind {
	case engine.RequestRun:
		return ps.run(s, req)
	case engine.RequestCommit, engine.RequestAbort:
		end := ps.commit
		if req.Kind == engine.RequestAbort {
			end = ps.abort
		}
		if resp := end(s, req); !req.NoResponse {
			return resp
		}
	case engine.RequestResolve:
		s.mu.Lock()
		if p := s.live[req.Saga]; p != nil && p.attempt == req.Attempt {
			p.coordinatorFailed = true
		}
		s.mu.Unlock()
	case engine.RequestQueryVote:
		ps.handleVoteRequest(s, req)
	case engine.RequestVoteYes, engine.RequestVoteNo:
		ps.handleVote(s, req)
	case engine.RequestDecline:
		for i := range req.Work {
			ps.host.Do(&engine.Task{
				Kind: engine.TaskAbort, Saga: req.Saga, Now: req.Now, Work: engine.Work{Shard: req.Work[i].Shard},
			})
		}
	}
	return nil
}

// run starts a round, or repeats the response if the round has already finished.
func (ps *Participants) run(s *stripe, req *engine.SagaRequest) *engine.SagaResponse {
	s.mu.Lock()
	era := s.era(ps.coordinatorOf(req.Saga))
	era.advance(s, req.Era) // Do this first, because it may forget this saga's previous attempt.
	p := s.live[req.Saga]
	if era.isStale(req) || p != nil && (p.attempt > req.Attempt || p.attempt < req.Attempt && p.dispatching) {
		s.mu.Unlock()
		return nil
	}
	var previous *participant
	if p != nil && p.attempt < req.Attempt {
		if !p.ended() {
			previous = p
		}
		p = nil
	}
	if p == nil && req.Round != 1 {
		s.mu.Unlock()
		return &engine.SagaResponse{
			Kind: engine.ResponseWrongNode, Saga: req.Saga, Attempt: req.Attempt, Round: req.Round,
		}
	}
	if p == nil {
		p = newParticipant(req)
		p.logged = ps.host.Log() != nil
		s.live[req.Saga] = p
	}
	// After a yes vote, the participants decide and the coordinator may not continue.
	if p.state != idle || p.number+1 != req.Round || p.votedYes {
		defer s.mu.Unlock()
		return p.respondToDuplicate(req)
	}
	work := p.beginRound(req)
	// The response must not be written after the lock is released, because Tick copies it.
	p.response.From = ps.host.Self()
	if p.logged {
		p.addLocks(req.Work)
	}
	s.mu.Unlock()
	if previous != nil {
		ps.endBranches(previous, engine.TaskRetry, req.Now)
	}
	return ps.dispatch(s, p, req, work)
}

// dispatch gives each shard its task.
func (ps *Participants) dispatch(
	s *stripe, p *participant, req *engine.SagaRequest, work []engine.Work,
) *engine.SagaResponse {
	ended, prefetched := 0, 0
	for i := range work {
		if i == prefetched {
			prefetched += ps.host.Prefetch(req.Saga, work[i:])
		}
		w, t := &work[i], &p.task
		*t = engine.Task{
			Saga: req.Saga, Attempt: req.Attempt, Now: req.Now, Work: *w, Round: req.Round, Index: i,
			First: req.Round == 1 || !p.hasBranch(w.Shard), Proto: req.Proto, ReadOnly: req.ReadOnly,
			DiscardReplies: req.DiscardReplies,
			Limits:         req.Limits, Done: ps.onTaskDone,
			Outcome: engine.Outcome{Out: p.response.Out, Ends: p.response.Ends, Budget: p.budget},
		}
		if t.First {
			p.branches = append(p.branches, engine.Work{Shard: w.Shard, Epoch: w.Epoch})
		}
		if ps.host.Do(t); t.Result != engine.Waiting {
			ended++
		}
		p.collect(t)
	}
	p.task = engine.Task{}
	s.mu.Lock()
	p.dispatching = false
	p.pending -= ended
	if p.abortRequested {
		s.finish(ps, p, aborted, true)
		s.mu.Unlock()
		ps.endBranches(p, engine.TaskAbort, req.Now)
		return p.outcome()
	}
	defer s.mu.Unlock()
	if p.pending > 0 {
		return nil
	}
	return ps.completeRound(p)
}

// completeRound finishes a round, logs the prepare record if there is one, and returns the response. The output gate
// holds the response until that record is committed.
func (ps *Participants) completeRound(p *participant) *engine.SagaResponse {
	resp := p.completeRound()
	if p.logged && p.prepared && !p.prepareLogged && resp.Kind == engine.ResponseRan {
		ps.host.Log().Prepare(ps.logID(p), p.prepareMetadata())
		p.prepareLogged = true
	}
	return resp
}

// logOutcome logs the outcome of a participant. It must be called before the outcome is revealed.
func (ps *Participants) logOutcome(p *participant, commit bool) {
	if log := ps.host.Log(); log != nil && (p.prepareLogged || p.wrote && commit) {
		p.prepareLogged, p.wrote = false, false
		log.Decide(ps.logID(p), commit)
	}
}

func (p *participant) hasBranch(shard int) bool {
	return slices.ContainsFunc(p.branches, func(w engine.Work) bool { return w.Shard == shard })
}

// taskDone handles the completion of a task that had to wait. It runs on the task's shard.
func (ps *Participants) taskDone(t *engine.Task) {
	s := ps.stripe(t.Saga)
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
	resp := ps.completeRound(p).Clone()
	s.mu.Unlock()
	ps.host.SendResponse(resp)
}

// commit makes the attempt's changes final.
func (ps *Participants) commit(s *stripe, req *engine.SagaRequest) *engine.SagaResponse {
	s.mu.Lock()
	s.era(ps.coordinatorOf(req.Saga)).advance(s, req.Era)
	p, retained := s.find(req), req.RetainOutcome
	switch {
	case p == nil || p.attempt != req.Attempt: // The participant was lost with the previous incarnation.
	case p.ended():
		if req.RetainOutcome {
			p.pinned = true
		} else if req.NoResponse {
			// A commit that expects no response means that the saga has ended everywhere. Any other commit request may
			// be a delayed message that predates the request to retain the outcome, so it must not unpin the
			// participant.
			s.unpin(ps, p, req.Era)
		}
		retained = p.pinned
	case p.state == running:
		s.mu.Unlock()
		return nil // This appears to be a duplicate from an older attempt.
	case req.NoResponse && !p.prepared:
		delete(s.live, req.Saga) // No one will ask for the outcome of a read-only saga.
		s.mu.Unlock()
		ps.endBranches(p, engine.TaskCommit, req.Now)
		p.recycle()
		return nil
	default:
		p.era = req.Era
		s.finish(ps, p, committed, req.RetainOutcome)
		s.mu.Unlock()
		ps.endBranches(p, engine.TaskCommit, req.Now)
		s.mu.Lock()
	}
	s.mu.Unlock()
	return &engine.SagaResponse{
		Kind: engine.ResponseCommitted, Saga: req.Saga, Attempt: req.Attempt, OutcomeRetained: retained,
	}
}

// abort rolls the attempt back, unless its participants are deciding among themselves.
func (ps *Participants) abort(s *stripe, req *engine.SagaRequest) *engine.SagaResponse {
	kind := engine.TaskAbort
	if req.WillRetry {
		kind = engine.TaskRetry
	}
	s.mu.Lock()
	s.era(ps.coordinatorOf(req.Saga)).advance(s, req.Era)
	p := s.find(req)
	switch {
	case p != nil && p.attempt == req.Attempt && p.ended():
		if p.state == aborted { // A committed participant stays pinned until the coordinator confirms the outcome.
			s.unpin(ps, p, req.Era)
		}
		defer s.mu.Unlock()
		return p.outcome()
	case p != nil && p.attempt == req.Attempt && p.votedYes:
		s.mu.Unlock()
		return nil
	case p != nil && p.attempt <= req.Attempt && p.dispatching:
		p.abortRequested = true
		s.mu.Unlock()
		return nil
	case p != nil && p.attempt > req.Attempt:
		s.mu.Unlock()
		return &engine.SagaResponse{Kind: engine.ResponseAborted, Saga: req.Saga, Attempt: req.Attempt}
	}
	previous := s.refuse(ps, req, false)
	s.mu.Unlock()
	if previous != nil {
		ps.endBranches(previous, kind, req.Now)
	}
	return &engine.SagaResponse{Kind: engine.ResponseAborted, Saga: req.Saga, Attempt: req.Attempt}
}

// endBranches commits or rolls back the participant's branch on each shard.
func (ps *Participants) endBranches(p *participant, kind engine.TaskKind, now int64) {
	ps.logOutcome(p, kind == engine.TaskCommit)
	t, prefetched := &p.task, 0
	for i := range p.branches {
		if i == prefetched {
			prefetched += ps.host.Prefetch(p.saga, p.branches[i:])
		}
		*t = engine.Task{Kind: kind, Saga: p.saga, Attempt: p.attempt, Now: now, Work: p.branches[i]}
		ps.host.Do(t)
	}
	p.branches, p.task = p.branches[:0], engine.Task{}
	p.ending.Store(false)
}

// Live returns the number of participants that have not ended.
func (ps *Participants) Live() int { return ps.count(func(p *participant) bool { return !p.ended() }) }

// HasUnlogged reports whether any live participant started while the node had no log.
func (ps *Participants) HasUnlogged() bool {
	return ps.count(func(p *participant) bool { return !p.ended() && !p.logged }) > 0
}

func (ps *Participants) count(match func(*participant) bool) (count int) {
	for i := range ps.stripes {
		s := &ps.stripes[i]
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
