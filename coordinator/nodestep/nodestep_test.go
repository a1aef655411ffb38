package nodestep

import (
	"slices"
	"sync/atomic"
	"testing"

	"github.com/troupedb/troupe/actors/timeslice"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// echo replies with the first argument of each step, which also says what the step does.
type echo struct {
	*Attempt
	proceed chan struct{}
	closes  atomic.Int32
	panics  int
}

func (e *echo) Close() { e.closes.Add(1) }

func (e *echo) Step(args [][]byte, out *reply.Writer) engine.TaskResult {
	switch string(args[0]) {
	case "wait":
		e.Detach()
		<-e.proceed
	case "panic":
		panic("defect")
	}
	out.Simple(string(args[0]))
	return engine.Ran
}

func newRunner() (*Runner, *echo) {
	e := &echo{proceed: make(chan struct{})}
	return &Runner{
		NewSession: func(a *Attempt) Session {
			e.Attempt = a
			return e
		},
		Timer: &timeslice.Timer{}, OnPanic: func(engine.SagaID, any) { e.panics++ },
	}, e
}

func taskOf(steps ...string) *engine.Task {
	t := &engine.Task{Proto: reply.RESP2}
	for _, s := range steps {
		t.Steps = append(t.Steps, engine.SagaStep{Args: [][]byte{[]byte(s)}})
	}
	return t
}

func TestShortStepCompletesAtOnce(t *testing.T) {
	r, e := newRunner()
	task := taskOf("a")
	r.Do(task)
	if task.Result != engine.Ran || string(task.Out) != "+a\r\n" || e.closes.Load() != 0 {
		t.Errorf("result %v, reply %q, %d closes", task.Result, task.Out, e.closes.Load())
	}
	r.Do(&engine.Task{Kind: engine.TaskCommit})
	if e.closes.Load() != 1 || len(r.attempts) > 0 {
		t.Error("the session has outlived its attempt")
	}
}

func TestSessionClosesOnlyAfterItsWaitingStep(t *testing.T) {
	r, e := newRunner()
	task, done := taskOf("a", "wait"), make(chan *engine.Task)
	task.Done = func(t *engine.Task) { done <- t }
	r.Do(task)
	clear(task.Steps[1].Args[0]) // The caller reuses its memory.
	r.Do(&engine.Task{Kind: engine.TaskAbort})
	<-e.Ended()
	if task.Result != engine.Waiting || e.closes.Load() != 0 {
		t.Errorf("result %v, %d closes", task.Result, e.closes.Load())
	}
	close(e.proceed)
	late := <-done
	if string(late.Out) != "+a\r\n+wait\r\n" || !slices.Equal(late.Ends, []int{4, 11}) || e.closes.Load() != 1 {
		t.Errorf("replies %q ending at %v, %d closes", late.Out, late.Ends, e.closes.Load())
	}
}

func TestPanicFailsTask(t *testing.T) {
	r, e := newRunner()
	task := taskOf("panic")
	r.Do(task)
	if task.Result != engine.Failed || e.panics != 1 {
		t.Errorf("result %v, %d panics", task.Result, e.panics)
	}
}
