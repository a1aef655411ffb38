package dispatch

import (
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/txn"
)

// localSaga is one saga's state on this node. It is guarded by its stripe's mutex, with one exception. While
// dispatching is set, the dispatching goroutine uses the localSaga without the mutex. Other goroutines may then
// change only the fields through which they signal that goroutine, such as abortRequested, pending and delayed.
type localSaga struct {
	saga        engine.SagaID
	attempt     uint64
	state       state
	silentTicks int                 // ticks since the coordinator was last heard from
	silentSince time.Duration       // the monotonic time of the first of those ticks
	txn         txn.ID              // set once the shards have been asked to vote
	branches    []engine.Work       // the shards on which the saga has a branch, and their epochs
	response    engine.SagaResponse // the response to the latest round
	round
}

// round is the state of a localSaga's current round of steps.
type round struct {
	roundNumber    uint32
	dispatching    bool           // A goroutine is dispatching the round's tasks.
	abortRequested bool           // The attempt must abort once dispatching ends.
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

var pool = sync.Pool{New: func() any { return &localSaga{} }}

func newLocalSaga(req *engine.SagaRequest) *localSaga {
	ls := pool.Get().(*localSaga)
	ls.saga, ls.attempt = req.Saga, req.Attempt
	return ls
}

// maxPooledBytes limits the reply buffer of a pooled localSaga.
const maxPooledBytes = 16 << 10

// recycle pools a localSaga that nothing refers to any more.
func (ls *localSaga) recycle() {
	if cap(ls.response.Out) > maxPooledBytes {
		return
	}
	*ls = localSaga{
		response: engine.SagaResponse{Out: ls.response.Out[:0], Ends: ls.response.Ends[:0]}, branches: ls.branches[:0],
		round: round{offsets: ls.offsets[:0]},
	}
	pool.Put(ls)
}

func (ls *localSaga) hasBranch(shard int) bool {
	return slices.ContainsFunc(ls.branches, func(w engine.Work) bool { return w.Shard == shard })
}

// beginRound starts a round.
func (ls *localSaga) beginRound(req *engine.SagaRequest) {
	ls.state, ls.roundNumber, ls.silentTicks, ls.txn = running, req.Round, 0, req.Txn
	ls.dispatching, ls.pending, ls.delayed, ls.offsets, ls.result = true, len(req.Work), nil, ls.offsets[:0], engine.Ran
	ls.budget = reply.Budget{}
	ls.response = engine.SagaResponse{
		Saga: ls.saga, Attempt: ls.attempt, Round: ls.roundNumber, Out: ls.response.Out[:0], Ends: ls.response.Ends[:0],
	}
}

// collect records the result of a task that has just been dispatched.
func (ls *localSaga) collect(t *engine.Task) {
	if t.Result != engine.Waiting {
		ls.response.Out, ls.response.Ends, ls.budget = t.Out, t.Ends, t.Budget
		ls.addResult(t)
	}
	ls.offsets = append(ls.offsets, replyOffset{len(ls.response.Out), len(ls.response.Ends)})
}

func (ls *localSaga) addResult(t *engine.Task) {
	ls.response.Errs += t.Errs
	ls.response.Wrote = ls.response.Wrote || t.Wrote
	if t.Result != engine.Ran && ls.result != engine.Failed {
		ls.result = t.Result
	}
}

// completeRound finishes a round whose tasks have all ended, and returns the response.
func (ls *localSaga) completeRound() *engine.SagaResponse {
	for _, t := range ls.delayed {
		ls.addResult(t)
	}
	if len(ls.delayed) > 0 {
		ls.mergeReplies()
	}
	ls.state = idle
	switch ls.result {
	case engine.Ran:
		ls.response.Kind = engine.ResponseRan
	case engine.Failed:
		ls.response.Kind = engine.ResponseFailed
	case engine.TooLarge:
		ls.response.Kind, ls.response.Out, ls.response.Ends = engine.ResponseTooLarge, nil, nil
	case engine.InDoubt:
		ls.response.Kind = engine.ResponseInDoubt
	default:
		ls.response.Kind = engine.ResponseRejected
	}
	return &ls.response
}

// mergeReplies puts the replies of immediate and delayed tasks into task order.
func (ls *localSaga) mergeReplies() {
	slices.SortFunc(ls.delayed, func(a, b *engine.Task) int { return a.Index - b.Index })
	var out []byte
	var ends []int
	add := func(from int, replies []byte, replyEnds []int) {
		for _, end := range replyEnds {
			ends = append(ends, len(out)+end-from)
		}
		out = append(out, replies...)
	}
	delayed, last := ls.delayed, replyOffset{}
	for i, offset := range ls.offsets {
		if len(delayed) > 0 && delayed[0].Index == i {
			add(0, delayed[0].Out, delayed[0].Ends)
			delayed = delayed[1:]
			continue
		}
		add(last.out, ls.response.Out[last.out:offset.out], ls.response.Ends[last.ends:offset.ends])
		last = offset
	}
	ls.response.Out, ls.response.Ends, ls.delayed = out, ends, nil
}
