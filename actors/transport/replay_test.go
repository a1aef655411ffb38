package transport

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
)

// TestSequenceWindow compares the sliding window with a set of all sequence numbers seen.
func TestSequenceWindow(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for _, spread := range []uint64{2, 60, 900, 3000} {
		s := &sequenceWindow{}
		seen := map[uint64]bool{}
		newest, next := uint64(0), uint64(1)
		for range 20000 {
			next += random.Uint64N(3)
			sequence := next + spread - random.Uint64N(2*spread)
			if sequence > next+spread { // underflow
				continue
			}
			got := s.record(sequence)
			wantReplay := seen[sequence] || sequence+replayWindow <= newest
			if errors.Is(got, errReplay) != wantReplay {
				t.Fatalf("sequence %d after %d, seen %v: %v", sequence, newest, seen[sequence], got)
			}
			seen[sequence] = true
			newest = max(newest, sequence)
		}
	}
}

func TestSendersAreBounded(t *testing.T) {
	s := replayFilter{}
	for i := range 2 * maxSenders {
		for _, id := range []string{"old", fmt.Sprint("node ", i)} {
			if err := s.admit(senderID{id, 1}, uint64(i+1)); err != nil {
				t.Fatal(err)
			}
		}
	}
	if n := len(s.current) + len(s.previous); n > maxSenders {
		t.Errorf("%d senders are tracked, more than maxSenders", n)
	}
	if s.admit(senderID{"old", 1}, 7) == nil {
		t.Error("a duplicate from an active sender was accepted")
	}
	if err := s.admit(senderID{"old", 2}, 7); err != nil {
		t.Errorf("new incarnation of the same node: %v", err)
	}
}
