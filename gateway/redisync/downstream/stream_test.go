package downstream

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"time"

	"github.com/troupedb/troupe/gateway/node/admission"
)

func newFollower(t *testing.T) *follower {
	f := &follower{}
	f.ctx, f.cancel = context.WithCancelCause(t.Context())
	return f
}

// attachedStream returns an empty stream that has a follower.
func attachedStream(t *testing.T) *stream {
	s := &stream{grown: make(chan struct{})}
	s.ctx, s.cancel = context.WithCancelCause(t.Context())
	s.attach(newFollower(t))
	return s
}

func mustAdd(t *testing.T, s *stream, text string, round uint64) {
	t.Helper()
	if err := s.add([]byte(text), round, &admission.Limits{}); err != nil {
		t.Fatal(err)
	}
}

func TestResumeOnlyWithinBacklog(t *testing.T) {
	s := attachedStream(t)
	_, grown, _ := s.readFrom(0)
	mustAdd(t, s, "abcdef", 1)
	select {
	case <-grown:
	default:
		t.Error("the reader was not woken")
	}
	s.acknowledge(2, true)
	s.acknowledge(1, true) // stale
	s.acknowledge(7, true) // beyond the end
	for offset, want := range map[int64]string{2: "cdef", 5: "f", 6: ""} {
		if got, _, ok := s.readFrom(offset); !ok || string(got) != want {
			t.Errorf("readFrom(%d) = %q, %v, want %q", offset, got, ok, want)
		}
	}
	for _, offset := range []int64{-1, 1, 7} {
		if _, _, ok := s.readFrom(offset); ok {
			t.Errorf("readFrom(%d) succeeded outside the backlog", offset)
		}
	}
	s.cancel(errBacklogFull)
	if _, _, ok := s.readFrom(2); ok {
		t.Error("a stream that has ended can be resumed")
	}
}

func TestBacklogLimit(t *testing.T) {
	s, limits := attachedStream(t), &admission.Limits{}
	limits.Output[admission.ClassReplica].Hard = 4
	mustAdd(t, s, "abcd", 1)
	s.acknowledge(1, true)
	if err := s.add([]byte("e"), 2, limits); err != nil {
		t.Errorf("acknowledged bytes count against the limit: %v", err)
	}
	if err := s.add([]byte("f"), 3, limits); !errors.Is(err, errBacklogFull) {
		t.Errorf("got %v, want %v", err, errBacklogFull)
	}
}

func TestReconnect(t *testing.T) {
	s := attachedStream(t)
	first, second := s.reader, newFollower(t)
	s.attach(second)
	if err := context.Cause(first.ctx); !errors.Is(err, errDisconnected) {
		t.Errorf("the replaced follower got %v, want %v", err, errDisconnected)
	}
	s.detach(first)
	if s.reader != second {
		t.Fatal("the replaced follower detached its successor")
	}
	s.detach(second)
	mustAdd(t, s, "kept for a reconnect", 1)
	s.detachedAt = time.Now().Add(-2 * maxLinger)
	if err := s.add(nil, 2, &admission.Limits{}); !errors.Is(err, errDisconnected) {
		t.Errorf("got %v, want %v", err, errDisconnected)
	}
}

// TestRequestAck verifies that WAIT counts a follower only once it has confirmed a round that began after the request.
func TestRequestAck(t *testing.T) {
	s := attachedStream(t)
	s.rounds.Store(1)
	acked := s.requestAck()
	mustAdd(t, s, "a", 1)
	mustAdd(t, s, "b", 2)
	mustAdd(t, s, "c", 3)
	const getAck = "*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$1\r\n*\r\n"
	text, _, _ := s.readFrom(0)
	if !bytes.HasSuffix(text, []byte("b"+getAck+"c")) {
		t.Fatalf("got stream %q, want the last GETACK after round 2", text)
	}
	end := int64(bytes.IndexByte(text, 'b') + 1) // end of round 2
	s.acknowledge(end-1, true)
	if acked() {
		t.Error("an earlier round satisfied the request")
	}
	s.acknowledge(end, false)
	if acked() {
		t.Error("sending the round satisfied the request")
	}
	s.acknowledge(end, true)
	if !acked() {
		t.Error("the follower's confirmation did not satisfy the request")
	}
}
