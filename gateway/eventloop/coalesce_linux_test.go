package eventloop

import "testing"

// sender is a worker that has something for other nodes, or not. Each time that it answers something more comes for its loop.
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

// A turn that is about to send to other nodes takes in what comes meanwhile, but not for ever.
func TestPollMore(t *testing.T) {
	for sends, want := range map[bool]int{false: 0, true: maxCoalescedEvents} {
		s := &fakeCoalescer{harness: &harness{t: t}, sends: sends}
		l, err := newLoop(&Epoll{handler: s})
		if err != nil {
			t.Fatal(err)
		}
		s.loop = l
		l.iterate(0)
		if l.close(); s.ran != want || s.iterations.Load() != 1 {
			t.Errorf("sends %v: %d events in %d turns, want %d in one", sends, s.ran, s.iterations.Load(), want)
		}
	}
}
