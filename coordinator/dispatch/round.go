package dispatch

import (
	"slices"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/timeslice"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/txn"
)

// Round turns a RequestRun into one task for each entry of its Work, and merges their replies. For each entry in
// order, the caller gets the Task, gives it to its shard, and calls Collect. The caller owns the Round from Table.Step
// until Table.Dispatched, so it needs no lock for this.
type Round struct {
	number   uint32
	request  *engine.SagaRequest // nil unless the caller owns the Round
	task     engine.Task         // the task that is being dispatched
	branches []engine.Work       // the shards on which this or an earlier round has started a branch, and their epochs
	// ranNodeSteps is set if branches includes engine.WholeNode.
	ranNodeSteps bool

	voters       txn.ShardSet     // see engine.Task.Voters
	participants []txn.ShardEpoch // scratch

	response   engine.SagaResponse
	offsets    []replyOffset     // the size of the response after each task was dispatched
	budget     reply.Budget      // the remaining size budget for the round's replies
	result     engine.TaskResult // the worst result so far
	limitError reply.Error       // see engine.Outcome.LimitError
	waiting    int               // the number of tasks that did not finish immediately

	isShared       bool            // The buffers of response must not be reused.
	timeSlice      timeslice.Slice // see engine.Task.TimeSlice
	lateReplyBytes atomic.Int64    // see engine.Task.LateReplyBytes
}

type replyOffset struct{ out, ends int }

// begin starts the next round of an attempt.
func (r *Round) begin(req *engine.SagaRequest) {
	r.number, r.request, r.timeSlice = req.Round, req, req.TimeSlice
	r.lateReplyBytes.Store(0)
	r.limitError = ""
	if r.isShared || bulk.IsHuge(r.response.Out) { // See engine.SagaResponse.Clone.
		r.isShared, r.response = false, engine.SagaResponse{}
	}
	r.offsets, r.budget, r.result, r.waiting = r.offsets[:0], reply.Budget{}, engine.Ran, 0
	r.response = engine.SagaResponse{
		Saga: req.Saga, Attempt: req.Attempt, Round: req.Round, Out: r.response.Out[:0], Ends: r.response.Ends[:0],
	}
	r.voters = r.voters[:0]
	if !req.SharesLog {
		r.participants = append(r.participants[:0], req.Participants...)
		r.voters = txn.AppendShardSet(r.voters, r.participants)
	}
}

// emptied returns a Round that has only the buffers of r.
func (r *Round) emptied() Round {
	return Round{
		branches: r.branches[:0], offsets: r.offsets[:0], voters: r.voters[:0], participants: r.participants[:0],
		response: engine.SagaResponse{Out: r.response.Out[:0], Ends: r.response.Ends[:0]},
	}
}

// Request returns the request that started the round.
func (r *Round) Request() *engine.SagaRequest { return r.request }

// Task returns the task for entry i of the request's Work. It is valid until the next call.
func (r *Round) Task(i int) *engine.Task {
	req, w := r.request, &r.request.Work[i]
	first := r.number == 1 || !slices.ContainsFunc(r.branches, func(b engine.Work) bool { return b.Shard == w.Shard })
	if first {
		r.branches = append(r.branches, engine.Work{Shard: w.Shard, Epoch: w.Epoch})
		r.ranNodeSteps = r.ranNodeSteps || w.Shard == engine.WholeNode
	}
	r.task = engine.Task{
		Saga: req.Saga, Attempt: req.Attempt, Now: req.Now, Time: req.Time,
		Work: *w, Round: req.Round, Index: i, First: first,
		Proto: req.Proto, ReadOnly: req.ReadOnly, DiscardReplies: req.DiscardReplies, Limits: req.Limits,
		Txn: req.Txn, Voters: r.voters, SharesLog: req.SharesLog,
		TimeSlice: r.timeSlice, LateReplyBytes: &r.lateReplyBytes,
		Outcome: engine.Outcome{Out: r.response.Out, Ends: r.response.Ends, Budget: r.budget},
	}
	return &r.task
}

// Collect records the outcome of the latest Task. A task that is waiting must later be passed to Table.TaskDone.
func (r *Round) Collect() {
	r.timeSlice = r.task.TimeSlice
	if t := &r.task; t.Result == engine.Waiting {
		r.waiting++
	} else {
		r.response.Out, r.response.Ends, r.budget = t.Out, t.Ends, t.Budget
		r.addResult(t)
	}
	r.offsets = append(r.offsets, replyOffset{len(r.response.Out), len(r.response.Ends)})
}

func (r *Round) addResult(t *engine.Task) {
	r.response.Errs += t.Errs
	if t.LimitError != "" {
		r.limitError = t.LimitError
	}
	r.response.Timing.Merge(t.Timing)
	r.response.Version = r.response.Version.Max(t.Version)
	r.response.Wrote = r.response.Wrote || t.Wrote
	if t.Result != engine.Ran && r.result != engine.Failed {
		r.result = t.Result
	}
}

// complete returns the response of a round whose tasks have all finished. delayed holds those that had to wait.
func (r *Round) complete(delayed []*engine.Task) *engine.SagaResponse {
	for _, t := range delayed {
		r.addResult(t)
	}
	if len(delayed) > 0 && r.result == engine.Ran {
		r.mergeReplies(delayed)
	}
	switch r.result {
	case engine.Ran:
		r.response.Kind = engine.ResponseRan
	case engine.Failed:
		r.response.Kind = engine.ResponseFailed
	case engine.TooLarge:
		var w reply.Writer
		if r.limitError != "" {
			w.Error(r.limitError)
		}
		r.response.Kind, r.response.Out, r.response.Ends = engine.ResponseTooLarge, w.Buf, nil
	case engine.InDoubt:
		r.response.Kind = engine.ResponseInDoubt
	default:
		r.response.Kind = engine.ResponseRejected
	}
	return &r.response
}

// mergeReplies puts the replies of immediate and delayed tasks into task order.
func (r *Round) mergeReplies(delayed []*engine.Task) {
	if len(r.offsets) == 1 {
		r.response.Out, r.response.Ends = delayed[0].Out, delayed[0].Ends
		return
	}
	slices.SortFunc(delayed, func(a, b *engine.Task) int { return a.Index - b.Index })
	size, count := len(r.response.Out), len(r.response.Ends)
	for _, t := range delayed {
		size, count = size+len(t.Out), count+len(t.Ends)
	}
	out, ends := bulk.Reserve(nil, size), slices.Grow([]int(nil), count)
	add := func(from int, replies []byte, replyEnds []int) {
		for _, end := range replyEnds {
			ends = append(ends, len(out)+end-from)
		}
		out = bulk.Append(out, replies)
	}
	var last replyOffset
	for i, offset := range r.offsets {
		if len(delayed) > 0 && delayed[0].Index == i {
			add(0, delayed[0].Out, delayed[0].Ends)
			delayed = delayed[1:]
			continue
		}
		add(last.out, r.response.Out[last.out:offset.out], r.response.Ends[last.ends:offset.ends])
		last = offset
	}
	r.response.Out, r.response.Ends = out, ends
}
