package participant

import (
	"sync"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Host gives participants access to their node. Its methods must not block.
type Host interface {
	// Do runs a task on a shard of this node. If the shard is busy, it is sent a copy of the task instead (see
	// engine.Task.CloneForSend), and the task's result is engine.Waiting.
	Do(t *engine.Task)
	// Prefetch warms the CPU cache for a prefix of the saga's work, and returns the length of that prefix.
	Prefetch(saga engine.SagaID, work []engine.Work) int
	// Respond sends a response to the coordinator of its saga. The response may be lost.
	Respond(resp *engine.SagaResponse)
	// Log returns the node's log, or nil if there is none or it is disabled.
	Log() *changelog.Log
}

// Participants holds the participants of one node. It is safe for concurrent use.
type Participants struct {
	host       Host
	onTaskDone func(*engine.Task)
	stripes    [numStripes]stripe
}

// numStripes is the number of lock stripes, which reduce contention between event loops.
const numStripes = 16

type stripe struct {
	mu   sync.Mutex
	live map[engine.SagaID]*participant
}

// find returns the participant in the given attempt of a saga, or nil. The caller must hold s.mu.
func (s *stripe) find(saga engine.SagaID, attempt uint64) *participant {
	if p := s.live[saga]; p != nil && p.attempt == attempt {
		return p
	}
	return nil
}

// remove ends a participant, which the caller then owns. The caller must hold s.mu.
func (s *stripe) remove(p *participant) {
	delete(s.live, p.saga)
	p.state = ended
}

// New returns an empty set of participants.
func New(host Host) *Participants {
	ps := &Participants{host: host}
	ps.onTaskDone = ps.taskDone
	for i := range ps.stripes {
		ps.stripes[i].live = map[engine.SagaID]*participant{}
	}
	return ps
}

func (ps *Participants) stripe(id engine.SagaID) *stripe {
	const goldenRatio = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio, which spreads consecutive IDs
	return &ps.stripes[uint64(id)*goldenRatio>>60]
}

// Handle executes a request. If the response is available immediately, Handle returns it. It belongs to the caller, and
// stays valid until the coordinator's next request to this participant. Otherwise Handle returns nil, and any response
// is sent later through the Host.
func (ps *Participants) Handle(req *engine.SagaRequest) *engine.SagaResponse {
	s := ps.stripe(req.Saga)
	switch req.Kind {
	case engine.RequestRun:
		return ps.run(s, req)
	case engine.RequestProbe, engine.RequestHold:
		return s.probe(req)
	case engine.RequestCommit:
		ps.end(s, req.Saga, req.Attempt, engine.TaskCommit, req.Now)
	case engine.RequestRelease:
		ps.end(s, req.Saga, req.Attempt, engine.TaskAbort, req.Now)
	case engine.RequestAbort:
		return ps.abort(s, req)
	case engine.RequestDecline:
		for i := range req.Work {
			ps.host.Do(&engine.Task{
				Kind: engine.TaskAbort, Saga: req.Saga, Now: req.Now, Work: engine.Work{Shard: req.Work[i].Shard},
			})
		}
	case engine.RequestBegin, engine.RequestKeepAlive, engine.RequestCancel, engine.RequestDecide:
		return ps.callHome(s, req)
	}
	return nil
}

// respond returns a response to req without further content.
func respond(req *engine.SagaRequest, kind engine.ResponseKind) *engine.SagaResponse {
	return &engine.SagaResponse{Kind: kind, Saga: req.Saga, Attempt: req.Attempt, Round: req.Round}
}

// run starts a round. It refuses a round that does not directly follow the previous one, because the participant may
// have released its branches in between, and a later round must not silently start new ones.
func (ps *Participants) run(s *stripe, req *engine.SagaRequest) *engine.SagaResponse {
	s.mu.Lock()
	p := s.live[req.Saga]
	if p != nil && p.attempt < req.Attempt && !p.dispatching && p.state != deciding {
		earlier := p.attempt
		s.mu.Unlock()
		ps.end(s, req.Saga, earlier, engine.TaskRetry, req.Now)
		return ps.run(s, req)
	}
	if p == nil && req.Round == 1 {
		p = newParticipant(req)
		s.live[req.Saga] = p
	}
	if p == nil || p.attempt != req.Attempt || p.state != idle || p.number+1 != req.Round {
		s.mu.Unlock()
		return respond(req, engine.ResponseWrongNode)
	}
	p.beginRound(req)
	s.mu.Unlock()
	return ps.dispatch(s, p, req)
}

// dispatch gives each shard its task.
func (ps *Participants) dispatch(s *stripe, p *participant, req *engine.SagaRequest) *engine.SagaResponse {
	finished, prefetched := 0, 0
	for i := range req.Work {
		if i == prefetched {
			prefetched += ps.host.Prefetch(req.Saga, req.Work[i:])
		}
		w, t := &req.Work[i], &p.task
		*t = engine.Task{
			Saga: req.Saga, Attempt: req.Attempt, Now: req.Now, Work: *w, Round: req.Round, Index: i,
			First: req.Round == 1 || !p.hasBranch(w.Shard), Proto: req.Proto, ReadOnly: req.ReadOnly,
			Txn: req.Txn, Participants: req.Participants, SharesLog: req.SharesLog,
			DiscardReplies: req.DiscardReplies, Limits: req.Limits, Done: ps.onTaskDone,
			Outcome: engine.Outcome{Out: p.response.Out, Ends: p.response.Ends, Budget: p.budget},
		}
		if t.First {
			p.branches = append(p.branches, engine.Work{Shard: w.Shard, Epoch: w.Epoch})
		}
		if ps.host.Do(t); t.Result != engine.Waiting {
			finished++
		}
		p.collect(t)
	}
	p.task = engine.Task{}
	s.mu.Lock()
	p.dispatching = false
	p.pending -= finished
	if p.abortRequested {
		s.mu.Unlock()
		ps.end(s, req.Saga, req.Attempt, engine.TaskAbort, req.Now)
		return respond(req, engine.ResponseWrongNode)
	}
	defer s.mu.Unlock()
	if p.pending > 0 {
		return nil
	}
	return p.completeRound()
}

// taskDone handles the completion of a task that had to wait. It runs on the task's shard.
func (ps *Participants) taskDone(t *engine.Task) {
	s := ps.stripe(t.Saga)
	s.mu.Lock()
	p := s.find(t.Saga, t.Attempt)
	if p == nil || p.number != t.Round || p.state != running {
		s.mu.Unlock()
		return
	}
	p.delayed = append(p.delayed, t)
	if p.pending--; p.pending > 0 || p.dispatching {
		s.mu.Unlock()
		return
	}
	resp := p.completeRound().Clone()
	s.mu.Unlock()
	ps.host.Respond(resp)
}

// probe records that the coordinator is alive. For a RequestProbe, it also reports the state of the round.
func (s *stripe) probe(req *engine.SagaRequest) *engine.SagaResponse {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.find(req.Saga, req.Attempt)
	if p != nil {
		p.silentTicks = 0
	}
	switch {
	case req.Kind == engine.RequestHold:
		return nil
	case p == nil || p.number != req.Round:
		return respond(req, engine.ResponseWrongNode)
	case p.state == running:
		return respond(req, engine.ResponseWaiting)
	}
	return p.response.Clone() // The recipient of the first response may still be reading it.
}

// Live returns the number of participants that have not ended.
func (ps *Participants) Live() (count int) {
	for i := range ps.stripes {
		s := &ps.stripes[i]
		s.mu.Lock()
		count += len(s.live)
		s.mu.Unlock()
	}
	return count
}
