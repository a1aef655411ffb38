package participant

import (
	"slices"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// participant is one saga's state on this node. It is guarded by its stripe's mutex, with one exception. While
// dispatching is set, the dispatching goroutine uses the participant without the mutex. Other goroutines may then
// change only the fields through which they signal that goroutine, such as abortRequested, pending and delayed.
type participant struct {
	saga        engine.SagaID
	attempt     uint64
	state       state
	lastContact int64               // when the coordinator was last heard from, by this node's clock
	branches    []engine.Work       // the shards on which the saga has a branch, and their epochs
	response    engine.SagaResponse // the response to the latest round
	round
	vote
	logState
	endState
}

// round is the state of a participant's current round of steps.
type round struct {
	number         uint32
	dispatching    bool           // A goroutine is dispatching the round's tasks.
	abortRequested bool           // The participant must abort once dispatching ends.
	pending        int            // the number of unfinished tasks
	delayed        []*engine.Task // tasks that finished after waiting
	task           engine.Task    // scratch space for the dispatching goroutine
	offsets        []replyOffset  // the size of the response after each task was dispatched
	result         engine.TaskResult
	budget         reply.Budget // the remaining size budget for the round's replies
}

// vote is a participant's state in the commit protocol.
type vote struct {
	// prepared is set if, as of the latest round, the participant is bound to follow the commit decision.
	prepared    bool
	wasPrepared bool                     // It prepared before the latest round, which only confirms its locks.
	undecided   []topology.IncarnationID // participants whose yes vote is still missing
	// votedYes is set once the participant has voted yes or started polling the others. It is also set for a restored
	// participant, whose previous incarnation may have done so.
	votedYes          bool
	coordinatorFailed bool // The coordinator has left the decision to the participants.
	assumedYes        bool // A participant that was lost with its data has been counted as a yes.
	unansweredPolls   int  // polls during which another participant was down or partitioned
}

// endState is the state of a participant that has ended.
type endState struct {
	era uint32
	// pinned keeps the participant from being forgotten, because the coordinator does not know the outcome or has asked
	// for it to be retained.
	pinned bool
	listed bool        // It is queued to be forgotten with its era.
	ending atomic.Bool // Its shards are still being told the outcome.
}

type state uint8

const (
	idle state = iota // No round is in progress.
	running
	committed
	aborted
)

type replyOffset struct{ out, ends int }

// confirming reports whether p is prepared and is waiting for its shards to confirm that they still hold its locks. p
// must not abort in that state, because if it is on the coordinator's node and that node goes down, the other
// participants count it as a yes.
func (p *participant) confirming() bool { return p.wasPrepared && p.state == running }

func (p *participant) ended() bool { return p.state >= committed }

// beginRound starts a round and returns its work. A request without work makes the shards confirm that they still hold
// the saga's branches.
func (p *participant) beginRound(req *engine.SagaRequest) []engine.Work {
	work := req.Work
	if len(work) == 0 {
		work = p.branches
	}
	p.state, p.number, p.lastContact = running, req.Round, req.Now
	p.dispatching, p.pending, p.delayed, p.offsets, p.result = true, len(work), nil, p.offsets[:0], engine.Ran
	p.budget = reply.Budget{}
	if p.wasPrepared = p.prepared; len(req.Participants) > 0 {
		p.prepared, p.undecided = true, append(p.undecided[:0], req.Participants...)
	}
	p.response = engine.SagaResponse{
		Saga: p.saga, Attempt: p.attempt, Round: p.number, Out: p.response.Out[:0], Ends: p.response.Ends[:0],
	}
	return work
}

// collect records the result of a task that has just been dispatched.
func (p *participant) collect(t *engine.Task) {
	if t.Result != engine.Waiting {
		p.response.Out, p.response.Ends, p.budget = t.Out, t.Ends, t.Budget
		p.addResult(t)
	}
	p.offsets = append(p.offsets, replyOffset{len(p.response.Out), len(p.response.Ends)})
}

func (p *participant) addResult(t *engine.Task) {
	p.response.Errs += t.Errs
	p.response.Wrote, p.wrote = p.response.Wrote || t.Wrote, p.wrote || t.Wrote
	if t.Result != engine.Ran && p.result != engine.Failed {
		p.result = t.Result
	}
}

// completeRound finishes a round whose tasks have all ended, and returns the response.
func (p *participant) completeRound() *engine.SagaResponse {
	for _, t := range p.delayed {
		p.addResult(t)
	}
	if len(p.delayed) > 0 {
		p.mergeReplies()
	}
	p.state = idle
	switch p.result {
	case engine.Ran:
		p.response.Kind = engine.ResponseRan
		return &p.response
	case engine.Failed:
		p.response.Kind = engine.ResponseFailed
	case engine.TooLarge:
		p.response.Kind, p.response.Out, p.response.Ends = engine.ResponseTooLarge, nil, nil
	case engine.InDoubt:
		p.response.Kind = engine.ResponseInDoubt
	default:
		p.response.Kind = engine.ResponseWrongNode
	}
	p.prepared = p.prepared && p.votedYes
	return &p.response
}

// mergeReplies puts the replies of immediate and delayed tasks into task order.
func (p *participant) mergeReplies() {
	slices.SortFunc(p.delayed, func(a, b *engine.Task) int { return a.Index - b.Index })
	var out []byte
	var ends []int
	add := func(from int, replies []byte, replyEnds []int) {
		for _, end := range replyEnds {
			ends = append(ends, len(out)+end-from)
		}
		out = append(out, replies...)
	}
	delayed, last := p.delayed, replyOffset{}
	for i, offset := range p.offsets {
		if len(delayed) > 0 && delayed[0].Index == i {
			add(0, delayed[0].Out, delayed[0].Ends)
			delayed = delayed[1:]
			continue
		}
		add(last.out, p.response.Out[last.out:offset.out], p.response.Ends[last.ends:offset.ends])
		last = offset
	}
	p.response.Out, p.response.Ends, p.delayed = out, ends, nil
}

// respondToDuplicate returns the response to a request that was received before, or nil if there is none.
func (p *participant) respondToDuplicate(req *engine.SagaRequest) *engine.SagaResponse {
	switch {
	case p.state == aborted, p.state == committed && req.Round != p.number:
		return p.outcome()
	case p.state == running, req.Round != p.number:
		return nil
	}
	return p.response.Clone() // The recipient of the first response may still be reading it.
}

// outcome returns the response that reports whether the attempt committed or aborted.
func (p *participant) outcome() *engine.SagaResponse {
	resp := &engine.SagaResponse{Kind: engine.ResponseAborted, Saga: p.saga, Attempt: p.attempt}
	if p.state == committed {
		resp.Kind, resp.OutcomeRetained = engine.ResponseCommitted, p.pinned
	}
	return resp
}
