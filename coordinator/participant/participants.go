package participant

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/shard/changelog"
	"github.com/troupedb/troupe/shard/engine"
)

// Host is the node as its participants know it. Its methods do not block.
type Host interface {
	// Self is the number of this process.
	Self() directory.IncarnationID
	// Do has a shard of this node carry out a task, a copy of it (engine.Task.Post) if the
	// shard is busy.
	Do(t *engine.Task)
	// Prefetch prepares the next tasks of a saga, which have this work, and returns how many.
	Prefetch(saga engine.SagaID, work []engine.Work) int
	// Tell sends an answer to the coordinator of its saga. It may be lost.
	Tell(a *engine.SagaResponse)
	// Ask sends an order to the participant of a saga at another process. It may be lost.
	Ask(to directory.IncarnationID, o *engine.SagaRequest)
	// Standing tells what is known of a process.
	Standing(p directory.IncarnationID) Standing
	// Heir returns the process that answers now for what p has promised, and its Standing: p, also if another node
	// has taken that over, or a later one of its member, which has p's data from its disk.
	Heir(p directory.IncarnationID) (directory.IncarnationID, Standing)
	// Missing reports whether a member is down or unreachable. It may ask for an outcome later even if it has no disk,
	// because its process may be alive.
	Missing() bool
	// Log keeps what participants have promised; nil: that ends with the process.
	Log() *changelog.Log
}

// Standing is what is known of a process.
type Standing uint8

const (
	Up   Standing = iota
	Away          // it does not answer this node just now
	Cut           // it has not for seconds, and is not down: it may do anything that one does that is up
	Down          // its lease has run out; it may come back with all that it has
	Gone          // for good, with all that it had in memory
)

// Participants are those of a node. They may be used from any goroutine.
type Participants struct {
	host Host
	of   directory.IncarnationID // whose promises they keep that was another node's; 0: of this node's processes
	done func(*engine.Task)
	// process returns the number of the process that coordinates a saga.
	process func(engine.SagaID) directory.IncarnationID
	asleep  atomic.Bool // see Sleep
	stripes [stripes]stripe
}

// stripes keep event loops out of each other's way.
const stripes = 16

type stripe struct {
	mu   sync.Mutex
	live map[engine.SagaID]*participant
	eras map[directory.IncarnationID]*era
	now  int64 // of the last Tick
	recoveredOutcomes
}

// New returns the participants of a node; of is 0. Or it returns those of a process of another node, of, that has
// ended and whose promises this one has taken over. Then host.Self is of.
func New(host Host, of directory.IncarnationID, process func(engine.SagaID) directory.IncarnationID) *Participants {
	n := &Participants{host: host, of: of, process: process}
	n.done = n.finished
	for i := range n.stripes {
		n.stripes[i].live, n.stripes[i].eras = map[engine.SagaID]*participant{}, map[directory.IncarnationID]*era{}
	}
	return n
}

func (n *Participants) stripe(id engine.SagaID) *stripe {
	const odd = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio: spreads successive numbers
	return &n.stripes[uint64(id)*odd>>60]
}

// Take carries out an order. It returns the answer if that is known at once, which is valid
// until the coordinator's next order to this participant. Else it is told later, if there is any.
func (n *Participants) Take(o *engine.SagaRequest) *engine.SagaResponse {
	if n.asleep.Load() {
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
			p.alone = true
		}
		s.mu.Unlock()
	case engine.RequestQueryVote:
		n.handleVoteRequest(s, o)
	case engine.RequestVoteYes, engine.RequestVoteNo:
		n.voted(s, o)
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
	era := s.era(n.process(o.Saga))
	era.hear(s, o.Era) // first, as that may forget this saga's last attempt
	p := s.live[o.Saga]
	if era.late(o) || p != nil && (p.attempt > o.Attempt || p.attempt < o.Attempt && p.inside) {
		s.mu.Unlock()
		return nil
	}
	var before *participant
	if p != nil && p.attempt < o.Attempt {
		if !p.ended() {
			before = p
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
	if p.state != ran || p.number+1 != o.Round || p.bound { // bound: the others decide, not who goes on
		defer s.mu.Unlock()
		return p.repeat(o)
	}
	work := p.begin(o)
	p.response.From = n.host.Self() // The answer must not be written after the lock is released, because Tick copies it.
	if p.logged {
		p.add(o.Work)
	}
	s.mu.Unlock()
	if before != nil {
		n.end(before, engine.TaskRetry, o.Now)
	}
	return n.handOut(s, p, o, work)
}

// handOut gives each shard its task.
func (n *Participants) handOut(s *stripe, p *participant, o *engine.SagaRequest, work []engine.Work) *engine.SagaResponse {
	ended, prefetched := 0, 0
	for i := range work {
		if i == prefetched {
			prefetched += n.host.Prefetch(o.Saga, work[i:])
		}
		w, t := &work[i], &p.task
		*t = engine.Task{
			Saga: o.Saga, Attempt: o.Attempt, Now: o.Now, Work: *w, Round: o.Round, Index: i,
			First: o.Round == 1 || !p.has(w.Shard), Proto: o.Proto, ReadOnly: o.ReadOnly, DiscardReplies: o.DiscardReplies,
			Limits: o.Limits, Done: n.done,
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
	p.inside = false
	p.pending -= ended
	if p.doomed {
		s.finish(n, p, aborted, true)
		s.mu.Unlock()
		n.end(p, engine.TaskAbort, o.Now)
		return p.outcome()
	}
	defer s.mu.Unlock()
	if p.pending > 0 {
		return nil
	}
	return n.complete(p)
}

// complete ends a round, and returns the answer. It leaves the node once the log is safe, which says
// that p is prepared.
func (n *Participants) complete(p *participant) *engine.SagaResponse {
	a := p.complete()
	if p.logged && p.prepared && !p.made && a.Kind == engine.ResponseRan {
		n.host.Log().Prepare(n.id(p), p.about())
		p.made = true
	}
	return a
}

// conclude has the log say how a participant has ended, before anybody hears of it.
func (n *Participants) conclude(p *participant, commit bool) {
	if log := n.host.Log(); log != nil && (p.made || p.wrote && commit) {
		p.made, p.wrote = false, false
		log.Decide(n.id(p), commit)
	}
}

func (p *participant) has(shard int) bool {
	return slices.ContainsFunc(p.branches, func(w engine.Work) bool { return w.Shard == shard })
}

// finished takes a task that had to wait, while its shard runs.
func (n *Participants) finished(t *engine.Task) {
	s := n.stripe(t.Saga)
	s.mu.Lock()
	p := s.live[t.Saga]
	if p == nil || p.attempt != t.Attempt || p.number != t.Round || p.state != running {
		s.mu.Unlock()
		return
	}
	p.late = append(p.late, t)
	if p.pending--; p.pending > 0 || p.inside {
		s.mu.Unlock()
		return
	}
	a := n.complete(p).Clone()
	s.mu.Unlock()
	n.host.Tell(a)
}

// commit makes the attempt's changes final.
func (n *Participants) commit(s *stripe, o *engine.SagaRequest) *engine.SagaResponse {
	s.mu.Lock()
	s.era(n.process(o.Saga)).hear(s, o.Era)
	p, kept := s.find(o), o.RetainOutcome
	switch {
	case p == nil || p.attempt != o.Attempt: // it was lost with the process before this one
	case p.ended():
		if o.RetainOutcome {
			p.pinned = true
		} else if o.NoResponse { // the saga has ended everywhere; another order may be older than one that said Keep
			s.know(n, p, o.Era)
		}
		kept = p.pinned
	case p.state == running:
		s.mu.Unlock()
		return nil // a copy of an older attempt's, as it seems
	case o.NoResponse && !p.prepared:
		delete(s.live, o.Saga) // nobody will ask how a saga has ended that has only read
		s.mu.Unlock()
		n.end(p, engine.TaskCommit, o.Now)
		p.retire()
		return nil
	default:
		p.era = o.Era
		s.finish(n, p, committed, o.RetainOutcome)
		s.mu.Unlock()
		n.end(p, engine.TaskCommit, o.Now)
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
	s.era(n.process(o.Saga)).hear(s, o.Era)
	p := s.find(o)
	switch {
	case p != nil && p.attempt == o.Attempt && p.ended():
		if p.state == aborted { // else the coordinator does not know before it says so
			s.know(n, p, o.Era)
		}
		defer s.mu.Unlock()
		return p.outcome()
	case p != nil && p.attempt == o.Attempt && p.bound:
		s.mu.Unlock()
		return nil
	case p != nil && p.attempt <= o.Attempt && p.inside:
		p.doomed = true
		s.mu.Unlock()
		return nil
	case p != nil && p.attempt > o.Attempt:
		s.mu.Unlock()
		return &engine.SagaResponse{Kind: engine.ResponseAborted, Saga: o.Saga, Attempt: o.Attempt}
	}
	before := s.refuse(n, o, false)
	s.mu.Unlock()
	if before != nil {
		n.end(before, how, o.Now)
	}
	return &engine.SagaResponse{Kind: engine.ResponseAborted, Saga: o.Saga, Attempt: o.Attempt}
}

// end ends the branches of a participant.
func (n *Participants) end(p *participant, how engine.TaskKind, now int64) {
	n.conclude(p, how == engine.TaskCommit)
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
func (n *Participants) Unlogged() bool {
	return n.count(func(p *participant) bool { return !p.ended() && !p.logged }) > 0
}

func (n *Participants) count(is func(*participant) bool) (count int) {
	for i := range n.stripes {
		s := &n.stripes[i]
		s.mu.Lock()
		for _, p := range s.live {
			if is(p) {
				count++
			}
		}
		s.mu.Unlock()
	}
	return count
}
