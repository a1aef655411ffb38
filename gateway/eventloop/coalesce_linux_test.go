package eventloop

import "testing"

// fakeCoalescer is a worker that may have output for other nodes. Each call to FlushReplies posts another event to its
// loop.
type fakeCoalescer struct {
	*harness
	loop  *loop
	sends bool
	ran   int
}

func (s *fakeCoalescer) NewWorker() any { return s }

func (s *fakeCoalescer) FlushReplies() bool {
	s.loop.post(func() { s.ran++ })
	return s.sends
}

// An iteration that is about to send to other nodes picks up newly arrived events, up to a limit.
func TestPollMore(t *testing.T) {
	for sends, want := range map[bool]int{false: 0, true: maxCoalescedEvents} {
		s := &fakeCoalescer{harness: &harness{t: t}, sends: sends}
		l, err := newLoop(&Epoll{handler: s})
		if err != nil {
			t.Fatal(err)
		}
		s.loop = l
		l.iterate(0)
		l.close()
		if s.ran != want || s.iterations.Load() != 1 {
			t.Errorf("sends %v: %d events in %d iterations, want %d in one", sends, s.ran, s.iterations.Load(), want)
		}
	}
}
