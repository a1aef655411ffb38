// Package nodestep runs the steps that a saga addresses to a whole node instead of a shard (engine.WholeNode). Such a
// step takes no locks and changes no data, but it can keep state until its attempt ends on the node.
//
// A round of node steps starts as a coroutine of its caller, which is usually an event loop. It continues on a
// goroutine of its own as soon as it has to wait, or has used up its time.
package nodestep

import (
	"iter"
	"sync"

	"github.com/troupedb/troupe/actors/timeslice"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// Session runs the node steps of one attempt. Its methods are called one at a time.
type Session interface {
	// Step writes one reply, unless its result ends the attempt. It may retain args, which may be malformed.
	Step(args [][]byte, out *reply.Writer) engine.TaskResult
	// Close frees the session's state.
	Close()
}

// Runner holds the sessions of a node. Set the exported fields before the first task. It is safe for concurrent use.
type Runner struct {
	NewSession func(*Attempt) Session
	Timer      *timeslice.Timer
	// OnPanic is called if a step panics, which fails its task.
	OnPanic func(engine.SagaID, any)

	mu       sync.Mutex
	attempts map[attemptID]*Attempt
}

type attemptID struct {
	saga   engine.SagaID
	number uint64
}

// Attempt lets a Session wait.
type Attempt struct {
	session Session
	ended   chan struct{}
	running bool                // A task is using the session. Runner.mu guards this field.
	suspend func(struct{}) bool // nil once the task has its own goroutine
}

// Detach moves the running step to its own goroutine, unless it has one. The step may block only after that.
func (a *Attempt) Detach() {
	if suspend := a.suspend; suspend != nil {
		a.suspend = nil
		suspend(struct{}{})
	}
}

// Ended returns a channel that is closed when the attempt has ended, after which a running step should return soon.
func (a *Attempt) Ended() <-chan struct{} { return a.ended }

// Do executes a task without blocking. If its result is engine.Waiting, a copy of it is later passed to t.Done. Any
// kind of task other than engine.TaskRun ends the attempt.
func (r *Runner) Do(t *engine.Task) {
	id := attemptID{t.Saga, t.Attempt}
	if t.Kind != engine.TaskRun {
		r.end(id)
		t.Result = engine.Ran
		return
	}
	a, owned := r.acquire(id), t.CloneForSend()
	owned.TimeSlice = t.TimeSlice
	// The coroutine always runs to its end, so it need not be stopped.
	resume, _ := iter.Pull(func(suspend func(struct{}) bool) {
		defer r.release(id, a)
		a.suspend = suspend
		r.runSteps(a, owned)
	})
	_, detached := resume()
	if !detached {
		t.Result, t.Out, t.Ends = owned.Result, owned.Out, owned.Ends // The round has no other task.
		return
	}
	t.Result = engine.Waiting
	go func() {
		resume()
		owned.Done(owned)
	}()
}

func (r *Runner) runSteps(a *Attempt, t *engine.Task) {
	defer func() {
		if p := recover(); p != nil {
			t.Result = engine.Failed
			r.OnPanic(t.Saga, p)
		}
	}()
	out := reply.Writer{Proto: t.Proto}
	t.Result = engine.Ran
	for i := 0; i < len(t.Steps) && t.Result == engine.Ran; i++ {
		if r.Timer.Spent(&t.TimeSlice) {
			a.Detach()
		}
		t.Result = a.session.Step(t.Steps[i].Args, &out)
		t.Out, t.Ends = out.Buf, append(t.Ends, len(out.Buf))
	}
}

// acquire marks an attempt as running, and creates it if this is its first task. The dispatcher runs the rounds of an
// attempt one at a time, and none after its end.
func (r *Runner) acquire(id attemptID) *Attempt {
	r.mu.Lock()
	defer r.mu.Unlock()
	a := r.attempts[id]
	if a == nil {
		a = &Attempt{ended: make(chan struct{})}
		a.session = r.NewSession(a)
		if r.attempts == nil {
			r.attempts = map[attemptID]*Attempt{}
		}
		r.attempts[id] = a
	}
	a.running = true
	return a
}

// release undoes acquire, and closes the session if the attempt has ended in the meantime.
func (r *Runner) release(id attemptID, a *Attempt) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a.running = false
	if r.attempts[id] != a {
		a.session.Close()
	}
}

func (r *Runner) end(id attemptID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a := r.attempts[id]
	if a == nil {
		return
	}
	delete(r.attempts, id)
	close(a.ended)
	if !a.running {
		a.session.Close()
	}
}
