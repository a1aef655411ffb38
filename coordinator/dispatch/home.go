package dispatch

import (
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
)

var homeTasks = map[engine.RequestKind]engine.TaskKind{
	engine.RequestBegin: engine.TaskBegin, engine.RequestKeepPending: engine.TaskKeepPending,
	engine.RequestCancel: engine.TaskCancel, engine.RequestDecide: engine.TaskDecide,
}

// callHome passes a coordinator's request to a home on this node.
func (d *Dispatcher) callHome(s *stripe, req *engine.SagaRequest) *engine.SagaResponse {
	if req.Kind == engine.RequestDecide && req.SharesLog && !s.beginDeciding(req) {
		return newResponse(req, engine.ResponseHomeRefused)
	}
	t := &engine.Task{
		Kind: homeTasks[req.Kind], Saga: req.Saga, Attempt: req.Attempt, Now: req.Now, Timeouts: req.Timeouts,
		Txn: req.Txn, Participants: req.Participants, Work: engine.Work{Shard: req.Txn.Home},
	}
	if req.Kind != engine.RequestBegin && req.Kind != engine.RequestDecide {
		d.host.Do(t)
		return nil
	}
	t.Done = func(t *engine.Task) { d.host.Respond(s.homeResponse(t)) }
	if d.host.Do(t); t.Result == engine.Waiting {
		return nil
	}
	return s.homeResponse(t)
}

// beginDeciding keeps the saga's branches on this node from being released while the home may be logging their changes
// with the decision. It returns false if they have already been released.
func (s *stripe) beginDeciding(req *engine.SagaRequest) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	ls := s.find(req.Saga, req.Attempt)
	if ls == nil || ls.state != idle || ls.abortRequested {
		return false
	}
	ls.state = deciding
	return true
}

// homeResponse returns the response for a TaskBegin or a TaskDecide that has finished.
func (s *stripe) homeResponse(t *engine.Task) *engine.SagaResponse {
	resp := &engine.SagaResponse{Kind: engine.ResponseHomeRefused, Saga: t.Saga, Attempt: t.Attempt}
	if t.Kind == engine.TaskBegin {
		if t.Result == engine.Ran {
			resp.Kind, resp.Txn = engine.ResponseBegun, t.Txn
		}
		return resp
	}
	next := idle
	if t.Result == engine.Ran {
		resp.Kind, next = engine.ResponseDecided, decided
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if ls := s.find(t.Saga, t.Attempt); ls != nil && ls.state == deciding {
		ls.state = next
	}
	return resp
}

// Deliver passes a message of the commit protocol to the shards that it addresses, which must be on this node. For a
// Commit, it appends to acked the shards that have acknowledged it immediately, so that the caller can send one Ack for
// all of them. Deliver does not retain m. now is in Unix milliseconds.
func (d *Dispatcher) Deliver(m *txn.Message, now int64, acked []txn.ShardEpoch) []txn.ShardEpoch {
	t := &engine.Task{}
	if m.Kind.ToHome() {
		*t = engine.Task{Kind: engine.TaskMessage, Message: m, Now: now, Work: engine.Work{Shard: m.Home.Shard}}
		d.host.Do(t)
		return acked
	}
	for _, to := range m.Shards {
		*t = engine.Task{
			Kind: engine.TaskMessage, Message: m, Now: now, Work: engine.Work{Shard: to.Shard, Epoch: to.Epoch},
		}
		if d.host.Do(t); t.Result == engine.Ran {
			acked = append(acked, to)
		}
	}
	if m.Saga != 0 {
		d.stripe(engine.SagaID(m.Saga)).forget(m)
	}
	return acked
}

// forget removes the localSaga whose branches a Commit has ended.
func (s *stripe) forget(m *txn.Message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if ls := s.live[engine.SagaID(m.Saga)]; ls != nil && ls.txn == m.Txn && ls.state == idle {
		s.remove(ls)
		ls.recycle()
	}
}
