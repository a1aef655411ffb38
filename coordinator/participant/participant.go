package participant

import (
	"slices"
	"sync"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/txn"
)

// participant is one saga's state on this node. It is guarded by its stripe's mutex, with one exception. While
// dispatching is set, the dispatching goroutine uses the participant without the mutex. Other goroutines may then
// change only the fields through which they signal that goroutine, such as abortRequested, pending and delayed.
type participant struct {
	saga        engine.SagaID
	attempt     uint64
	state       state
	silentTicks int                 // ticks since the coordinator was last heard from
	txn         txn.ID              // set once the shards have been asked to vote
	branches    []engine.Work       // the shards on which the saga has a branch, and their epochs
	response    engine.SagaResponse // the response to the latest round
	round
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

type state uint8

const (
	idle state = iota // No round is in progress.
	running
	deciding // The home is on this node and has been asked to decide.
	decided  // The decision and the branches' changes are in the log, so the branches must commit.
	ended
)

type replyOffset struct{ out, ends int }

var pool = sync.Pool{New: func() any { return &participant{} }}

func newParticipant(req *engine.SagaRequest) *participant {
	p := pool.Get().(*participant)
	p.saga, p.attempt = req.Saga, req.Attempt
	return p
}

// maxPooledBytes limits the reply buffer of a pooled participant.
const maxPooledBytes = 16 << 10

// recycle pools a participant that nothing refers to any more.
func (p *participant) recycle() {
	if cap(p.response.Out) > maxPooledBytes {
		return
	}
	*p = participant{
		response: engine.SagaResponse{Out: p.response.Out[:0], Ends: p.response.Ends[:0]}, branches: p.branches[:0],
		round: round{offsets: p.offsets[:0]},
	}
	pool.Put(p)
}

func (p *participant) hasBranch(shard int) bool {
	return slices.ContainsFunc(p.branches, func(w engine.Work) bool { return w.Shard == shard })
}

// beginRound starts a round.
func (p *participant) beginRound(req *engine.SagaRequest) {
	p.state, p.number, p.silentTicks, p.txn = running, req.Round, 0, req.Txn
	p.dispatching, p.pending, p.delayed, p.offsets, p.result = true, len(req.Work), nil, p.offsets[:0], engine.Ran
	p.budget = reply.Budget{}
	p.response = engine.SagaResponse{
		Saga: p.saga, Attempt: p.attempt, Round: p.number, Out: p.response.Out[:0], Ends: p.response.Ends[:0],
	}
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
	p.response.Wrote = p.response.Wrote || t.Wrote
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
	case engine.Failed:
		p.response.Kind = engine.ResponseFailed
	case engine.TooLarge:
		p.response.Kind, p.response.Out, p.response.Ends = engine.ResponseTooLarge, nil, nil
	case engine.InDoubt:
		p.response.Kind = engine.ResponseInDoubt
	default:
		p.response.Kind = engine.ResponseWrongNode
	}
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
