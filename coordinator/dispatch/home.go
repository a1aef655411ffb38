package dispatch

import (
	"github.com/troupedb/troupe/shard/engine"
)

// homeTask returns the task that passes a request to a home on this node.
func homeTask(req *engine.SagaRequest, kind engine.TaskKind) *engine.Task {
	return &engine.Task{
		Kind: kind, Saga: req.Saga, Attempt: req.Attempt, Now: req.Now, Timeouts: req.Timeouts,
		Txn: req.Txn, Version: req.Version, Participants: req.Participants, Work: engine.Work{Shard: req.Txn.Home},
	}
}

// decide asks the home to commit. If the changes of this node's branches go into the record of the decision, the
// branches must still exist, and they are kept until the home has answered (D3).
func (t *Table) decide(req *engine.SagaRequest) Action {
	if req.SharesLog {
		a := t.find(req.Saga, req.Attempt)
		if a == nil || a.state != idle {
			return Action{Response: newResponse(req, engine.ResponseHomeRefused)}
		}
		a.state, a.version = deciding, req.Version
	}
	return Action{Home: homeTask(req, engine.TaskDecide)}
}

// HomeDone returns the response for an Action's Home task that has finished.
func (t *Table) HomeDone(task *engine.Task) *engine.SagaResponse {
	resp := &engine.SagaResponse{Kind: engine.ResponseHomeRefused, Saga: task.Saga, Attempt: task.Attempt}
	if task.Kind == engine.TaskBegin {
		if task.Result == engine.Ran {
			resp.Kind, resp.Txn = engine.ResponseBegun, task.Txn
		}
		return resp
	}
	next := idle
	if task.Result == engine.Ran {
		resp.Kind, next = engine.ResponseDecided, decided
	}
	if a := t.find(task.Saga, task.Attempt); a != nil && a.state == deciding {
		a.state = next
	}
	return resp
}
