package dispatch

import (
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
)

// Release ends the unprepared branches of an attempt that has left the table.
type Release struct {
	Kind     engine.TaskKind // TaskCommit, TaskAbort or TaskRetry
	Saga     engine.SagaID
	Attempt  uint64
	Branches []engine.Work
	OnCommit func() // see engine.SagaRequest.OnCommit

	time  int64 // see engine.SagaRequest.Time
	owner *attempt
}

// Task returns the task for branch i, which is valid until the next call. now is in Unix milliseconds.
func (r *Release) Task(i int, now int64) *engine.Task {
	t := &r.owner.round.task
	*t = engine.Task{
		Kind: r.Kind, Saga: r.Saga, Attempt: r.Attempt, Now: now, Time: r.time, Version: r.owner.version,
		Work: r.Branches[i],
	}
	return t
}

// end removes an attempt, and returns the Release that ends its branches with tasks of the given kind. It returns nil
// if a is nil or cannot end yet.
func (t *Table) end(a *attempt, kind engine.TaskKind) *Release {
	switch {
	case a == nil:
		return nil
	case a.isDispatching(): // D2
		a.state = cancelled
		return nil
	case a.state == deciding: // D3. If the coordinator has gone, a later Tick ends the attempt.
		return nil
	case a.state == decided: // D3
		kind = engine.TaskCommit
	}
	delete(t.attempts, a.saga)
	a.release = Release{Kind: kind, Saga: a.saga, Attempt: a.number, Branches: a.round.branches, owner: a}
	return &a.release
}

// commit handles a RequestCommit.
func (t *Table) commit(req *engine.SagaRequest) *Release {
	release := t.end(t.find(req.Saga, req.Attempt), engine.TaskCommit)
	if release != nil {
		release.time, release.OnCommit, release.owner.version = req.Time, req.OnCommit, req.Version
	}
	return release
}

// Released takes back a Release whose tasks have all been given to their shards.
func (t *Table) Released(r *Release) {
	if r.Kind == engine.TaskCommit {
		t.recycle(r.owner)
	}
}

// Committed forgets the attempt whose prepared branches have been given the Commit m.
func (t *Table) Committed(m *txn.Message) (action Action) {
	if a := t.attempts[engine.SagaID(m.Saga)]; a != nil && a.txn == m.Txn && a.state == idle {
		action.Notices = a.endNodeSteps()
		delete(t.attempts, a.saga)
		t.recycle(a)
	}
	return action
}

// endNodeSteps returns the task that frees what the attempt's node steps hold, if it has run any. An attempt that ends
// without a Release needs it, because engine.WholeNode is not a participant.
func (a *attempt) endNodeSteps() []engine.Task {
	if !a.round.ranNodeSteps {
		return nil
	}
	return []engine.Task{
		{Kind: engine.TaskAbort, Saga: a.saga, Attempt: a.number, Work: engine.Work{Shard: engine.WholeNode}},
	}
}

// Abort rolls back the branches on the shards that a RequestAbort lists, including prepared ones. It does not depend
// on the table, because a prepared branch outlives its entry there.
type Abort struct {
	Tasks []engine.Task

	unfinished int
	response   *engine.SagaResponse
}

// abort handles a RequestAbort. It returns nil if the coordinator has to ask again.
func (t *Table) abort(req *engine.SagaRequest) *Abort {
	tasks := make([]engine.Task, 0, len(req.Participants))
	if a := t.find(req.Saga, req.Attempt); a != nil {
		if a.isDispatching() { // D2
			a.state = cancelled
			return nil
		}
		tasks = append(tasks, a.endNodeSteps()...)
		delete(t.attempts, a.saga)
	}
	kind := engine.TaskAbort
	if req.WillRetry {
		kind = engine.TaskRetry
	}
	for _, p := range req.Participants {
		tasks = append(tasks, engine.Task{
			Kind: kind, Saga: req.Saga, Attempt: req.Attempt, Txn: req.Txn, Now: req.Now,
			Work: engine.Work{Shard: p.Shard},
		})
	}
	return &Abort{Tasks: tasks, unfinished: len(tasks), response: newResponse(req, engine.ResponseAborted)}
}

// Finish records the results of tasks that have finished. It returns the response if there are no others, and nil
// otherwise.
func (a *Abort) Finish(results ...engine.TaskResult) (resp *engine.SagaResponse) {
	for _, result := range results {
		a.unfinished--
		if result != engine.Ran {
			a.response.Kind = engine.ResponseStillPrepared
		}
	}
	if a.unfinished == 0 {
		resp, a.response = a.response, nil
	}
	return resp
}

// declineTasks returns the tasks that unlock the keys that were offered to a blocked client.
func declineTasks(req *engine.SagaRequest) []engine.Task {
	tasks := make([]engine.Task, len(req.Work))
	for i, w := range req.Work {
		tasks[i] = engine.Task{Kind: engine.TaskAbort, Saga: req.Saga, Now: req.Now, Work: engine.Work{Shard: w.Shard}}
	}
	return tasks
}
