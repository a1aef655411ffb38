package dispatch

import (
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
)

// Table tracks the attempts that have branches on one node. The zero value is an empty table. It is not safe for
// concurrent use, but the caller may carry out an Action while the Table handles other events.
type Table struct {
	attempts map[engine.SagaID]*attempt // the current attempt of each saga
	free     []*attempt
}

// Action is what the node must do after an event, in the order of the fields. Any of them may be nil.
type Action struct {
	// Release ends the branches of an attempt. Afterward the caller passes it to Table.Released.
	Release *Release
	// Round runs steps. Afterward the caller passes it to Table.Dispatched.
	Round *Round
	// Abort rolls back branches, and produces the response.
	Abort *Abort
	// Home is a task for the attempt's home. Once it has finished, the caller passes it to Table.HomeDone.
	Home *engine.Task
	// Notices are tasks whose results do not matter.
	Notices []engine.Task
	// Response goes to the coordinator. It is valid until the saga's next request to this node.
	Response *engine.SagaResponse
}

// attempt is this node's part in one attempt of a saga.
type attempt struct {
	saga    engine.SagaID
	number  uint64
	state   state
	txn     txn.ID      // set once the shards have been asked to vote
	version txn.Version // set once the home has been asked to decide, or the node to commit

	round   Round          // the latest round
	delayed []*engine.Task // the tasks of that round that have finished after waiting
	release Release
	// borrowed is the number of the round whose response the caller may be encoding, or 0; see D5.
	borrowed uint32

	silentTicks int           // ticks since the coordinator was last heard from
	silentSince time.Duration // the monotonic time of the first of those ticks
}

// state is the state of an attempt. The package comment shows the transitions.
type state uint8

const (
	idle        state = iota // No round is in progress.
	dispatching              // The caller owns the Round and is giving its tasks to the shards.
	cancelled                // As in dispatching, but the attempt aborts as soon as the caller has finished.
	waiting                  // Some tasks of the round wait for locks or for busy shards.
	deciding                 // The home is on this node and has been asked to decide.
	decided                  // The decision and the branches' changes are in the log, so the branches must commit.
)

// isDispatching reports whether the caller owns the attempt's Round, in which case the Table may only read its number.
func (a *attempt) isDispatching() bool { return a.state == dispatching || a.state == cancelled }

// Len returns the number of attempts in the table.
func (t *Table) Len() int { return len(t.attempts) }

// find returns the given attempt of a saga, or nil.
func (t *Table) find(saga engine.SagaID, number uint64) *attempt {
	if a := t.attempts[saga]; a != nil && a.number == number {
		return a
	}
	return nil
}

// Step handles a coordinator's request. The Action refers to the request, which must stay valid until the caller has
// carried the action out.
func (t *Table) Step(req *engine.SagaRequest) Action {
	switch req.Kind {
	case engine.RequestRun:
		return t.run(req)
	case engine.RequestProbe:
		return Action{Response: t.probe(req)}
	case engine.RequestKeepLocks:
		t.heardFrom(req)
	case engine.RequestCommit:
		return Action{Release: t.commit(req)}
	case engine.RequestCoordinatorGone:
		return Action{Release: t.end(t.find(req.Saga, req.Attempt), engine.TaskAbort)}
	case engine.RequestAbort:
		return Action{Abort: t.abort(req)}
	case engine.RequestDecline:
		return Action{Notices: declineTasks(req)}
	case engine.RequestBegin:
		return Action{Home: homeTask(req, engine.TaskBegin)}
	case engine.RequestKeepPending:
		return Action{Notices: []engine.Task{*homeTask(req, engine.TaskKeepPending)}}
	case engine.RequestCancel:
		return Action{Notices: []engine.Task{*homeTask(req, engine.TaskCancel)}}
	case engine.RequestDecide:
		return t.decide(req)
	}
	return Action{}
}

// newResponse returns an empty response of the given kind.
func newResponse(req *engine.SagaRequest, kind engine.ResponseKind) *engine.SagaResponse {
	return &engine.SagaResponse{Kind: kind, Saga: req.Saga, Attempt: req.Attempt, Round: req.Round}
}

// run starts a round, after it has ended the saga's earlier attempt if there is one.
func (t *Table) run(req *engine.SagaRequest) (action Action) {
	a := t.attempts[req.Saga]
	if a != nil && a.number < req.Attempt && !a.isDispatching() && a.state != deciding {
		action.Release, a = t.end(a, engine.TaskRetry), nil
	}
	if a == nil && req.Round == 1 {
		a = t.add(req.Saga, req.Attempt)
	}
	if a == nil || a.number != req.Attempt || a.state != idle || a.round.number+1 != req.Round { // D1
		action.Response = newResponse(req, engine.ResponseRejected)
		return action
	}
	a.state, a.txn, a.silentTicks = dispatching, req.Txn, 0
	a.round.begin(req)
	action.Round = &a.round
	return action
}

// Dispatched takes back a Round whose tasks have all been given to their shards. If some are still waiting, the
// response comes from TaskDone instead.
func (t *Table) Dispatched(r *Round) Action {
	req := r.request
	r.request, r.task = nil, engine.Task{}
	a := t.find(req.Saga, req.Attempt)
	if invariants.Enabled && (a == nil || !a.isDispatching()) {
		panic("dispatch: D2: an attempt ended while its round was being dispatched")
	}
	if a.state == cancelled {
		a.state = idle
		return Action{Release: t.end(a, engine.TaskAbort), Response: newResponse(req, engine.ResponseRejected)}
	}
	a.state = waiting
	return Action{Response: a.completeRound()}
}

// Borrow records that the caller will encode the response to a RequestRun for another node (D5). The caller must call
// it together with the Step that has returned the Round, and must call Return afterward.
func (t *Table) Borrow(req *engine.SagaRequest) { t.attempts[req.Saga].borrowed = req.Round }

// Return undoes Borrow. It does nothing if the attempt has ended or has begun another round.
func (t *Table) Return(req *engine.SagaRequest) {
	if a := t.find(req.Saga, req.Attempt); a != nil && a.borrowed == req.Round {
		a.borrowed = 0
	}
}

// TaskDone handles a task of a Round that has finished after waiting, and retains it. If that completes the round, it
// returns the response, which stays valid and must not be modified.
func (t *Table) TaskDone(task *engine.Task) *engine.SagaResponse {
	a := t.find(task.Saga, task.Attempt)
	if a == nil || a.round.number != task.Round || a.state != waiting && a.state != dispatching {
		return nil
	}
	a.delayed = append(a.delayed, task)
	if a.state == waiting {
		if resp := a.completeRound(); resp != nil {
			// The replies may be too large to copy, so the next round gets new buffers instead.
			a.round.isShared = true
			return new(*resp)
		}
	}
	return nil
}

// completeRound ends the round and returns its response, or returns nil if a task has not finished.
func (a *attempt) completeRound() *engine.SagaResponse {
	if len(a.delayed) < a.round.waiting {
		return nil
	}
	resp := a.round.complete(a.delayed)
	a.state, a.delayed = idle, nil
	return resp
}

// probe reports what has become of a round.
func (t *Table) probe(req *engine.SagaRequest) *engine.SagaResponse {
	switch a := t.heardFrom(req); {
	case a == nil || a.round.number != req.Round:
		return newResponse(req, engine.ResponseRejected)
	case a.isDispatching() || a.state == waiting || a.borrowed == req.Round: // D5
		return newResponse(req, engine.ResponseWaiting)
	default:
		return a.round.response.Clone() // The recipient of the first response may still be reading it.
	}
}

const (
	// maxFreeAttempts is how many ended attempts a Table keeps for reuse, and maxFreeBytes limits the reply buffer that
	// each may hold.
	maxFreeAttempts = 16
	maxFreeBytes    = 16 << 10
)

// add enters a new attempt into the table.
func (t *Table) add(saga engine.SagaID, number uint64) *attempt {
	var a *attempt
	if n := len(t.free); n > 0 {
		a = t.free[n-1]
		t.free = slices.Delete(t.free, n-1, n) // This clears the slot, which would keep huge replies alive.
	} else {
		a = &attempt{}
	}
	if t.attempts == nil {
		t.attempts = map[engine.SagaID]*attempt{}
	}
	a.saga, a.number, t.attempts[saga] = saga, number, a
	return a
}

// recycle keeps the memory of an attempt that has committed. An attempt that has aborted cannot be reused, because its
// coordinator may still be reading the last response.
func (t *Table) recycle(a *attempt) {
	if len(t.free) < maxFreeAttempts && !a.round.isShared && cap(a.round.response.Out) <= maxFreeBytes {
		*a = attempt{round: a.round.emptied()}
		t.free = append(t.free, a)
	}
}
