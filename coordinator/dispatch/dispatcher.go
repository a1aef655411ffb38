package dispatch

import (
	"sync"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Host gives a Dispatcher access to its node. Its methods must not block.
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

// Dispatcher passes the requests of all coordinators to one node's shards, and tracks each saga that has branches
// there. It is safe for concurrent use.
type Dispatcher struct {
	host       Host
	onTaskDone func(*engine.Task)
	stripes    [numStripes]stripe
}

// numStripes is the number of lock stripes, which reduce contention between event loops.
const numStripes = 16

type stripe struct {
	mu   sync.Mutex
	live map[engine.SagaID]*localSaga
}

// find returns the state of the given attempt of a saga, or nil. The caller must hold s.mu.
func (s *stripe) find(saga engine.SagaID, attempt uint64) *localSaga {
	if ls := s.live[saga]; ls != nil && ls.attempt == attempt {
		return ls
	}
	return nil
}

// remove marks ls as ended and unregisters it. The caller then owns ls. The caller must hold s.mu.
func (s *stripe) remove(ls *localSaga) {
	delete(s.live, ls.saga)
	ls.state = ended
}

// New returns a Dispatcher that has no sagas.
func New(host Host) *Dispatcher {
	d := &Dispatcher{host: host}
	d.onTaskDone = d.taskDone
	for i := range d.stripes {
		d.stripes[i].live = map[engine.SagaID]*localSaga{}
	}
	return d
}

func (d *Dispatcher) stripe(id engine.SagaID) *stripe {
	const goldenRatio = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio, which spreads consecutive IDs
	return &d.stripes[uint64(id)*goldenRatio>>60]
}

// Handle executes a request. If the response is available immediately, Handle returns it. The caller may use it until
// the saga's next request to this node. Otherwise Handle returns nil, and any response is sent later through the Host.
func (d *Dispatcher) Handle(req *engine.SagaRequest) *engine.SagaResponse {
	s := d.stripe(req.Saga)
	switch req.Kind {
	case engine.RequestRun:
		d.host.Log().ConfirmRead() // Responses and the replies of sagas wait for the end of the log.
		return d.run(s, req)
	case engine.RequestProbe, engine.RequestKeepLocks:
		return s.probe(req)
	case engine.RequestCommit:
		d.end(s, req.Saga, req.Attempt, engine.TaskCommit, req.Now)
	case engine.RequestCoordinatorGone:
		d.end(s, req.Saga, req.Attempt, engine.TaskAbort, req.Now)
	case engine.RequestAbort:
		return d.abort(s, req)
	case engine.RequestDecline:
		for i := range req.Work {
			d.host.Do(&engine.Task{
				Kind: engine.TaskAbort, Saga: req.Saga, Now: req.Now, Work: engine.Work{Shard: req.Work[i].Shard},
			})
		}
	case engine.RequestBegin, engine.RequestKeepPending, engine.RequestCancel, engine.RequestDecide:
		return d.callHome(s, req)
	}
	return nil
}

// newResponse returns an empty response of the given kind.
func newResponse(req *engine.SagaRequest, kind engine.ResponseKind) *engine.SagaResponse {
	return &engine.SagaResponse{Kind: kind, Saga: req.Saga, Attempt: req.Attempt, Round: req.Round}
}

// run starts a round. It refuses a round that does not directly follow the previous one, because the node may have
// released the saga's branches in between, and a later round must not silently start new ones.
func (d *Dispatcher) run(s *stripe, req *engine.SagaRequest) *engine.SagaResponse {
	s.mu.Lock()
	ls := s.live[req.Saga]
	if ls != nil && ls.attempt < req.Attempt && !ls.dispatching && ls.state != deciding {
		earlier := ls.attempt
		s.mu.Unlock()
		d.end(s, req.Saga, earlier, engine.TaskRetry, req.Now)
		return d.run(s, req)
	}
	if ls == nil && req.Round == 1 {
		ls = newLocalSaga(req)
		s.live[req.Saga] = ls
	}
	if ls == nil || ls.attempt != req.Attempt || ls.state != idle || ls.roundNumber+1 != req.Round {
		s.mu.Unlock()
		return newResponse(req, engine.ResponseRejected)
	}
	ls.beginRound(req)
	s.mu.Unlock()
	return d.dispatch(s, ls, req)
}

// dispatch gives each shard its task.
func (d *Dispatcher) dispatch(s *stripe, ls *localSaga, req *engine.SagaRequest) *engine.SagaResponse {
	finished, prefetched := 0, 0
	for i := range req.Work {
		if i == prefetched {
			prefetched += d.host.Prefetch(req.Saga, req.Work[i:])
		}
		w, t := &req.Work[i], &ls.task
		*t = engine.Task{
			Saga: req.Saga, Attempt: req.Attempt, Now: req.Now, Work: *w, Round: req.Round, Index: i,
			First: req.Round == 1 || !ls.hasBranch(w.Shard), Proto: req.Proto, ReadOnly: req.ReadOnly,
			Txn: req.Txn, Participants: req.Participants, SharesLog: req.SharesLog,
			DiscardReplies: req.DiscardReplies, Limits: req.Limits, Done: d.onTaskDone,
			Outcome: engine.Outcome{Out: ls.response.Out, Ends: ls.response.Ends, Budget: ls.budget},
		}
		if t.First {
			ls.branches = append(ls.branches, engine.Work{Shard: w.Shard, Epoch: w.Epoch})
		}
		if d.host.Do(t); t.Result != engine.Waiting {
			finished++
		}
		ls.collect(t)
	}
	ls.task = engine.Task{}
	s.mu.Lock()
	ls.dispatching = false
	ls.pending -= finished
	if ls.abortRequested {
		s.mu.Unlock()
		d.end(s, req.Saga, req.Attempt, engine.TaskAbort, req.Now)
		return newResponse(req, engine.ResponseRejected)
	}
	defer s.mu.Unlock()
	if ls.pending > 0 {
		return nil
	}
	return ls.completeRound()
}

// taskDone handles the completion of a task that had to wait. It runs on the task's shard.
func (d *Dispatcher) taskDone(t *engine.Task) {
	s := d.stripe(t.Saga)
	s.mu.Lock()
	ls := s.find(t.Saga, t.Attempt)
	if ls == nil || ls.roundNumber != t.Round || ls.state != running {
		s.mu.Unlock()
		return
	}
	ls.delayed = append(ls.delayed, t)
	if ls.pending--; ls.pending > 0 || ls.dispatching {
		s.mu.Unlock()
		return
	}
	resp := ls.completeRound().Clone()
	s.mu.Unlock()
	d.host.Respond(resp)
}

// probe records that the coordinator is alive. For a RequestProbe, it also reports the state of the round.
func (s *stripe) probe(req *engine.SagaRequest) *engine.SagaResponse {
	s.mu.Lock()
	defer s.mu.Unlock()
	ls := s.find(req.Saga, req.Attempt)
	if ls != nil {
		ls.silentTicks = 0
	}
	switch {
	case req.Kind == engine.RequestKeepLocks:
		return nil
	case ls == nil || ls.roundNumber != req.Round:
		return newResponse(req, engine.ResponseRejected)
	case ls.state == running:
		return newResponse(req, engine.ResponseWaiting)
	}
	return ls.response.Clone() // The recipient of the first response may still be reading it.
}

// Live returns the number of sagas that have not ended on this node.
func (d *Dispatcher) Live() (count int) {
	for i := range d.stripes {
		s := &d.stripes[i]
		s.mu.Lock()
		count += len(s.live)
		s.mu.Unlock()
	}
	return count
}
