package participant

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Host is the node as its participants know it. Its methods do not block.
type Host interface {
	// Self is the number of this process.
	Self() topology.IncarnationID
	// Do has a shard of this node carry out a task, a copy of it (engine.Task.Post) if the
	// shard is busy.
	Do(t *engine.Task)
	// Prefetch prepares the next tasks of a saga, which have this work, and returns how many.
	Prefetch(saga engine.SagaID, work []engine.Work) int
	// Tell sends an answer to the coordinator of its saga. It may be lost.
	SendResponse(a *engine.SagaResponse)
	// Ask sends an order to the participant of a saga at another process. It may be lost.
	SendQuery(to topology.IncarnationID, o *engine.SagaRequest)
	// Standing tells what is known of a process.
	Status(p topology.IncarnationID) Status
	// Heir returns the process that answers now for what p has promised, and its Standing: p, also if another node
	// has taken that over, or a later one of its member, which has p's data from its disk.
	Successor(p topology.IncarnationID) (topology.IncarnationID, Status)
	// Missing reports whether a member is down or unreachable. It may ask for an outcome later even if it has no disk,
	// because its process may be alive.
	AnyMemberMissing() bool
	// Log keeps what participants have promised; nil: that ends with the process.
	Log() *changelog.Log
}

// Standing is what is known of a process.
type Status uint8

const (
	Up          Status = iota
	Unreachable        // it does not answer this node just now
	Partitioned        // it has not for seconds, and is not down: it may do anything that one does that is up
	Down               // its lease has run out; it may come back with all that it has
	Gone               // for good, with all that it had in memory
)

// Participants are those of a node. They may be used from any goroutine.
type Participants struct {
	host        Host
	incarnation topology.IncarnationID // whose promises they keep that was another node's; 0: of this node's processes
	onTaskDone  func(*engine.Task)
	// process returns the number of the process that coordinates a saga.
	coordinatorOf func(engine.SagaID) topology.IncarnationID
	suspended     atomic.Bool // see Sleep
	stripes       [numStripes]stripe
}

// stripes keep event loops out of each other's way.
const numStripes = 16

type stripe struct {
	mu   sync.Mutex
	live map[engine.SagaID]*participant
	eras map[topology.IncarnationID]*eraState
	now  int64 // of the last Tick
	recoveredOutcomes
}

// New returns the participants of a node; of is 0. Or it returns those of a process of another node, of, that has
// ended and whose promises this one has taken over. Then host.Self is of.
func New(host Host, incarnation topology.IncarnationID, coordinatorOf func(engine.SagaID) topology.IncarnationID) *Participants {
	n := &Participants{host: host, incarnation: incarnation, coordinatorOf: coordinatorOf}
	n.onTaskDone = n.taskDone
	for i := range n.stripes {
		n.stripes[i].live, n.stripes[i].eras = map[engine.SagaID]*participant{}, map[topology.IncarnationID]*eraState{}
	}
	return n
}

func (n *Participants) stripe(id engine.SagaID) *stripe {
	const odd = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio: spreads successive numbers
	return &n.stripes[uint64(id)*odd>>60]
}

// Take carries out an order. It returns the answer if that is known at once, which is valid
// until the coordinator's next order to this participant. Else it is told later, if there is any.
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
			n.host.Do(&engine.Task{Kind: engine.TaskAbort, Saga: o.Saga, Now: o.Now, Work: engine.Work{Shard: o.Work[i].Shard}})
		}
	}
	return nil
}

// run begins a round, or answers again if it is over.
func (n *Participants) run(s *stripe, o *engine.SagaRequest) *engine.SagaResponse {
	s.mu.Lock()
	era := s.era(n.coordinatorOf(o.Saga))
	era.advance(s, o.Era) // first, as that may forget this saga's last attempt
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
	if p.state != idle || p.number+1 != o.Round || p.votedYes { // bound: the others decide, not who goes on
		defer s.mu.Unlock()
		return p.respondToDuplicate(o)
	}
	work := p.beginRound(o)
	p.response.From = n.host.Self() // The answer must not be written after the lock is released, because Tick copies it.
	if p.logged {
		p.addLocks(o.Work)
	}
	s.mu.Unlock()
	if previous != nil {
		n.endBranches(previous, engine.TaskRetry, o.Now)
	}
	return n.dispatch(s, p, o, work)
}

// handOut gives each shard its task.
func (n *Participants) dispatch(s *stripe, p *participant, o *engine.SagaRequest, work []engine.Work) *engine.SagaResponse {
	ended, prefetched := 0, 0
	for i := range work {
		if i == prefetched {
			prefetched += n.host.Prefetch(o.Saga, work[i:])
		}
		w, t := &work[i], &p.task
		*t = engine.Task{
			Saga: o.Saga, Attempt: o.Attempt, Now: o.Now, Work: *w, Round: o.Round, Index: i,
			First: o.Round == 1 || !p.hasBranch(w.Shard), Proto: o.Proto, ReadOnly: o.ReadOnly, DiscardReplies: o.DiscardReplies,
			Limits: o.Limits, Done: n.onTaskDone,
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

// complete ends a round, and returns the answer. It leaves the node once the log is safe, which says
// that p is prepared.
func (n *Participants) completeRound(p *participant) *engine.SagaResponse {
	a := p.completeRound()
	if p.logged && p.prepared && !p.prepareLogged && a.Kind == engine.ResponseRan {
		n.host.Log().Prepare(n.logID(p), p.prepareMetadata())
		p.prepareLogged = true
	}
	return a
}

// conclude has the log say how a participant has ended, before anybody hears of it.
func (n *Participants) logOutcome(p *participant, commit bool) {
	if log := n.host.Log(); log != nil && (p.prepareLogged || p.wrote && commit) {
		p.prepareLogged, p.wrote = false, false
		log.Decide(n.logID(p), commit)
	}
}

func (p *participant) hasBranch(shard int) bool {
	return slices.ContainsFunc(p.branches, func(w engine.Work) bool { return w.Shard == shard })
}

// finished takes a task that had to wait, while its shard runs.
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
	case p == nil || p.attempt != o.Attempt: // it was lost with the process before this one
	case p.ended():
		if o.RetainOutcome {
			p.pinned = true
		} else if o.NoResponse { // the saga has ended everywhere; another order may be older than one that said Keep
			s.unpin(n, p, o.Era)
		}
		kept = p.pinned
	case p.state == running:
		s.mu.Unlock()
		return nil // a copy of an older attempt's, as it seems
	case o.NoResponse && !p.prepared:
		delete(s.live, o.Saga) // nobody will ask how a saga has ended that has only read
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

// abort takes the attempt's changes back, unless its participants decide among themselves.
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
		if p.state == aborted { // else the coordinator does not know before it says so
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

// end ends the branches of a participant.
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

// Live returns how many participants have not ended.
func (n *Participants) Live() int { return n.count(func(p *participant) bool { return !p.ended() }) }

// Unlogged tells whether a participant has not ended that began when there was no log.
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
