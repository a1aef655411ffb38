package participant

import (
	"slices"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// participant is a saga's part on this node. What is guarded by its stripe's mutex is changed
// by others while the participant is inside only as far as that is said.
type participant struct {
	saga     engine.SagaID
	attempt  uint64
	state    state
	heard    int64               // when the coordinator last said something, by this node's clock
	branches []engine.Work       // the shards on which it has a branch, and their epochs
	response engine.SagaResponse // to the last round
	round
	vote
	record
	end
}

// round is what a participant knows of the round under way.
type round struct {
	number  uint32
	inside  bool           // a goroutine is handing out its tasks
	doomed  bool           // and is to abort afterwards
	pending int            // tasks that have not ended
	late    []*engine.Task // that have ended after a wait
	task    engine.Task    // scratch of who is inside
	marks   []mark         // where the replies of each task end that did not wait
	result  engine.TaskResult
	budget  reply.Budget // what remains of the limit on the round's replies
}

// vote is how a participant stands to the decision.
type vote struct {
	// prepared is as of the last round: it has promised to do what is decided.
	prepared  bool
	confirms  bool                      // it was prepared before the last round, which only asks whether its locks are still there
	undecided []directory.IncarnationID // participants whose Yes is still wanted
	bound     bool                      // its Yes has been given, or is being counted, or may have been by an earlier process
	alone     bool                      // the coordinator has failed
	assumed   bool                      // the Yes of a participant that was lost with its data has been assumed
	missed    int                       // how often others were asked while one was down, or cut off
}

// end is of a participant that has ended.
type end struct {
	era    uint32
	pinned bool        // not to be forgotten: the coordinator does not know how, or has said so
	listed bool        // among those that its era forgets
	ending atomic.Bool // its shards are still being told
}

type state uint8

const (
	ran state = iota // its last round is answered, or there was none
	running
	committed
	aborted
)

type mark struct{ out, ends int }

// confirming tells that p was prepared, and waits for its shards to say that the locks are still there. It must not abort meanwhile: on the
// coordinator's node it counts as a Yes once that is down.
func (p *participant) confirming() bool { return p.confirms && p.state == running }

func (p *participant) ended() bool { return p.state >= committed }

// begin begins a round and returns its work. If there is none, the shards are asked whether
// what the saga has there is still there.
func (p *participant) begin(o *engine.SagaRequest) []engine.Work {
	work := o.Work
	if len(work) == 0 {
		work = p.branches
	}
	p.state, p.number, p.heard = running, o.Round, o.Now
	p.inside, p.pending, p.late, p.marks, p.result = true, len(work), nil, p.marks[:0], engine.Ran
	p.budget = reply.Budget{}
	if p.confirms = p.prepared; len(o.Participants) > 0 {
		p.prepared, p.undecided = true, append(p.undecided[:0], o.Participants...)
	}
	p.response = engine.SagaResponse{Saga: p.saga, Attempt: p.attempt, Round: p.number, Out: p.response.Out[:0], Ends: p.response.Ends[:0]}
	return work
}

// collect takes the result of a task that has been handed out.
func (p *participant) collect(t *engine.Task) {
	if t.Result != engine.Waiting {
		p.response.Out, p.response.Ends, p.budget = t.Out, t.Ends, t.Budget
		p.count(t)
	}
	p.marks = append(p.marks, mark{len(p.response.Out), len(p.response.Ends)})
}

func (p *participant) count(t *engine.Task) {
	p.response.Errs += t.Errs
	p.response.Wrote, p.wrote = p.response.Wrote || t.Wrote, p.wrote || t.Wrote
	if t.Result != engine.Ran && p.result != engine.Failed {
		p.result = t.Result
	}
}

// complete ends a round all of whose tasks have ended, and returns the answer.
func (p *participant) complete() *engine.SagaResponse {
	for _, t := range p.late {
		p.count(t)
	}
	if len(p.late) > 0 {
		p.assemble()
	}
	p.state = ran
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
	p.prepared = p.prepared && p.bound
	return &p.response
}

// assemble puts the replies into the order of the tasks.
func (p *participant) assemble() {
	slices.SortFunc(p.late, func(a, b *engine.Task) int { return a.Index - b.Index })
	var out []byte
	var ends []int
	add := func(from int, replies []byte, to []int) {
		for _, end := range to {
			ends = append(ends, len(out)+end-from)
		}
		out = append(out, replies...)
	}
	late, last := p.late, mark{}
	for i, m := range p.marks {
		if len(late) > 0 && late[0].Index == i {
			add(0, late[0].Out, late[0].Ends)
			late = late[1:]
			continue
		}
		add(last.out, p.response.Out[last.out:m.out], p.response.Ends[last.ends:m.ends])
		last = m
	}
	p.response.Out, p.response.Ends, p.late = out, ends, nil
}

// repeat returns what is to be said to an order that has come before.
func (p *participant) repeat(o *engine.SagaRequest) *engine.SagaResponse {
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
