package engine_test

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/timeslice"
	"github.com/troupedb/troupe/shard/engine"
)

// manualScheduler runs an engine as an event loop would, except during resume.
type manualScheduler struct {
	timeslice.Timer
	resuming, scheduled bool
}

func (m *manualScheduler) OnOwnGoroutine() bool { return m.resuming }
func (m *manualScheduler) MarkSlow()            {}
func (m *manualScheduler) ResumeLater()         { m.scheduled = true }

const slowCommand = "SETRANGE big 4999999 x"

func newYieldingShard(t *testing.T) (s *testShard, resume func()) {
	s, m := newTestShard(t), &manualScheduler{}
	m.CountReads()
	s.Engine.SetScheduler(m)
	return s, func() {
		for m.scheduled {
			m.resuming, m.scheduled = true, false
			s.Engine.Resume()
			m.resuming = false
		}
	}
}

func TestYieldedTaskKeepsItsLocksAndReplies(t *testing.T) {
	s, resume := newYieldingShard(t)
	task := s.runTask(7, 1, strings.Split("INCR a,"+slowCommand+strings.Repeat(",INCR a", 8), ",")...)
	task.Out, task.Ends = []byte("+earlier\r\n"), []int{10}
	s.do(task)
	locked, other := s.post("GET a"), s.post("GET b")
	resume()
	s.expect("7 ran :1 :5000000 :2 :3 :4 :5 :6 :7 :8 :9")
	s.commit(7)
	if *locked != "$1 9" || *other != "$-1" {
		t.Errorf("GET returned %q for the locked key and %q for another key", *locked, *other)
	}
}

func TestYieldedTaskIsAborted(t *testing.T) {
	s, resume := newYieldingShard(t)
	s.do(s.runTask(7, 1, "INCR a", slowCommand))
	s.abort(7)
	resume()
	s.expect()
	s.expectIdle()
	s.Expect("GET a", "$-1")
}

func TestSlowCommandKeepsItsTurnAfterALock(t *testing.T) {
	s, resume := newYieldingShard(t)
	s.do(s.runTask(7, 1, "SET big x"), "7 ran +OK")
	slow := s.post(slowCommand)
	s.commit(7)
	next := s.post("STRLEN big")
	if *slow != "" {
		t.Error("the command has run on the goroutine that released the lock")
	}
	resume()
	if *slow != ":5000000" || *next != *slow {
		t.Errorf("got %q and %q", *slow, *next)
	}
	s.expectIdle()
}

func TestSlowStepEndsItsBatch(t *testing.T) {
	s, _ := newYieldingShard(t)
	task := s.runTask(7, 1, slowCommand)
	task.Limits = engine.Batched
	s.Engine.HandleTask(task)
	if task.Result != engine.TooLarge {
		t.Errorf("result = %d", task.Result)
	}
}
