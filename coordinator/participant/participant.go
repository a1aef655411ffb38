package participant

import (
	"slices"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// participant is a saga's part on this node. What is guarded by its stripe's mutex is changed
// by others while the participant is inside only as far as that is said.
type participant struct {
	saga        engine.SagaID
	attempt     uint64
	state       state
	lastContact int64               // when the coordinator last said something, by this node's clock
	branches    []engine.Work       // the shards on which it has a branch, and their epochs
	response    engine.SagaResponse // to the last round
	round
	vote
	logState
	endState
}

// round is what a participant knows of the round under way.
type round struct {
	number         uint32
	dispatching    bool           // a goroutine is handing out its tasks
	abortRequested bool           // and is to abort afterwards
	pending        int            // tasks that have not ended
	delayed        []*engine.Task // that have ended after a wait
	task           engine.Task    // scratch of who is inside
	offsets        []replyOffset  // where the replies of each task end that did not wait
	result         engine.TaskResult
	budget         reply.Budget // what remains of the limit on the round's replies
}

// vote is how a participant stands to the decision.
type vote struct {
	// prepared is as of the last round: it has promised to do what is decided.
	prepared          bool
	wasPrepared       bool                     // it was prepared before the last round, which only asks whether its locks are still there
	undecided         []topology.IncarnationID // participants whose Yes is still wanted
	votedYes          bool                     // its Yes has been given, or is being counted, or may have been by an earlier process
	coordinatorFailed bool                     // the coordinator has failed
	assumedYes        bool                     // the Yes of a participant that was lost with its data has been assumed
	unansweredPolls   int                      // how often others were asked while one was down, or cut off
}

// end is of a participant that has ended.
type endState struct {
	era    uint32
	pinned bool        // not to be forgotten: the coordinator does not know how, or has said so
	listed bool        // among those that its era forgets
	ending atomic.Bool // its shards are still being told
}

type state uint8

const (
	idle state = iota // its last round is answered, or there was none
	running
	committed
	aborted
)

type replyOffset struct{ out, ends int }

// confirming tells that p was prepared, and waits for its shards to say that the locks are still there. It must not abort meanwhile: on the
// coordinator's node it counts as a Yes once that is down.
func (p *participant) confirming() bool { return p.wasPrepared && p.state == running }

func (p *participant) ended() bool { return p.state >= committed }

// begin begins a round and returns its work. If there is none, the shards are asked whether
// what the saga has there is still there.
func (p *participant) beginRound(o *engine.SagaRequest) []engine.Work {
	work := o.Work
	if len(work) == 0 {
		work = p.branches
	}
	p.state, p.number, p.lastContact = running, o.Round, o.Now
	p.dispatching, p.pending, p.delayed, p.offsets, p.result = true, len(work), nil, p.offsets[:0], engine.Ran
	p.budget = reply.Budget{}
	if p.wasPrepared = p.prepared; len(o.Participants) > 0 {
		p.prepared, p.undecided = true, append(p.undecided[:0], o.Participants...)
	}
	p.response = engine.SagaResponse{Saga: p.saga, Attempt: p.attempt, Round: p.number, Out: p.response.Out[:0], Ends: p.response.Ends[:0]}
	return work
}

// collect takes the result of a task that has been handed out.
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

// complete ends a round all of whose tasks have ended, and returns the answer.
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

// assemble puts the replies into the order of the tasks.
func (p *participant) mergeReplies() {
	slices.SortFunc(p.delayed, func(a, b *engine.Task) int { return a.Index - b.Index })
	var out []byte
	var ends []int
	add := func(from int, replies []byte, to []int) {
		for _, end := range to {
			ends = append(ends, len(out)+end-from)
		}
		out = append(out, replies...)
	}
	late, last := p.delayed, replyOffset{}
	for i, m := range p.offsets {
		if len(late) > 0 && late[0].Index == i {
			add(0, late[0].Out, late[0].Ends)
			late = late[1:]
			continue
		}
		add(last.out, p.response.Out[last.out:m.out], p.response.Ends[last.ends:m.ends])
		last = m
	}
	p.response.Out, p.response.Ends, p.delayed = out, ends, nil
}

// repeat returns what is to be said to an order that has come before.
func (p *participant) respondToDuplicate(o *engine.SagaRequest) *engine.SagaResponse {
	switch {
	case p.state == aborted, p.state == committed && o.Round != p.number:
		return p.outcome()
	case p.state == running, o.Round != p.number:
		return nil
	}
	return p.response.Clone() // who has asked before may still be reading it
}

// outcome returns the answer that tells how the attempt has ended.
func (p *participant) outcome() *engine.SagaResponse {
	a := &engine.SagaResponse{Kind: engine.ResponseAborted, Saga: p.saga, Attempt: p.attempt}
	if p.state == committed {
		a.Kind, a.OutcomeRetained = engine.ResponseCommitted, p.pinned
	}
	return a
}
