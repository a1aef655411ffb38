package session

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/command"
	"pgregory.net/rapid"
)

// line is a client's connection as its pipe sees it: what was sent, and what is away.
type fakeConn struct {
	reorderBuffer
	out, want []byte
	inFlight  []uint64 // tickets
	replies   map[uint64][]byte
	n         int
}

func newFakeConn(memory *reorderPools) *fakeConn {
	return &fakeConn{reorderBuffer: reorderBuffer{pools: memory}, replies: map[uint64][]byte{}}
}

// answer makes the reply to the next command, which takes its place in what is wanted.
func (l *fakeConn) nextReply(padding int) []byte {
	l.n++
	reply := fmt.Appendf(nil, "+%d%s\r\n", l.n, strings.Repeat(".", padding))
	l.want = append(l.want, reply...)
	return reply
}

// leave is a command that goes away.
func (l *fakeConn) forward(padding int) {
	ticket := l.push(&command.Info{})
	l.markImmediate()
	l.inFlight = append(l.inFlight, ticket)
	l.replies[ticket] = l.nextReply(padding)
}

// run is a command that is carried out at once.
func (l *fakeConn) run(padding int) {
	reply := l.nextReply(padding)
	if l.reorderBuffer.len() == 0 {
		l.out = append(l.out, reply...)
	} else {
		l.immediate.Raw(reply)
	}
	l.markImmediate()
}

// arrive is the reply to the i-th command that is away.
func (l *fakeConn) arrive(i int) bool {
	ticket := l.inFlight[i]
	l.inFlight = append(l.inFlight[:i], l.inFlight[i+1:]...)
	return l.complete(ticket, l.replies[ticket])
}

func (l *fakeConn) emit() {
	l.out = append(l.out, l.ready...)
	l.reorderBuffer.emitted()
}

// Clients see replies in the order of their commands, whatever the order in which they
// come, and nothing of each other's, though their pipes are made of the same memory.
func TestReorderBufferKeepsCommandOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		memory := &reorderPools{}
		conns := []*fakeConn{newFakeConn(memory), newFakeConn(memory), newFakeConn(memory)}
		padding := rapid.SampledFrom([]int{0, 0, 3, 600})
		for range rapid.IntRange(1, 200).Draw(t, "steps") {
			l := rapid.SampledFrom(conns).Draw(t, "line")
			switch step := rapid.IntRange(0, 6).Draw(t, "step"); {
			case step <= 1:
				l.forward(padding.Draw(t, "padding"))
			case step <= 3:
				if l.reorderBuffer.len() == 0 {
					l.emit() // as the connection waits for it
				}
				l.run(padding.Draw(t, "padding"))
			case step <= 5 && len(l.inFlight) > 0:
				if !l.arrive(rapid.IntRange(0, len(l.inFlight)-1).Draw(t, "which")) {
					t.Fatal("there is no place for a reply")
				}
			case step == 6:
				l.emit()
			}
			if !bytes.HasPrefix(l.want, append(bytes.Clone(l.out), l.ready...)) {
				t.Fatalf("sent %q, ready %q; want %q", l.out, l.ready, l.want)
			}
		}
		for _, l := range conns {
			for len(l.inFlight) > 0 {
				l.arrive(rapid.IntRange(0, len(l.inFlight)-1).Draw(t, "which"))
			}
			l.emit()
			if !bytes.Equal(l.out, l.want) {
				t.Fatalf("sent %q, want %q", l.out, l.want)
			}
			l.checkIdle(t)
		}
		for _, list := range memory.lists {
			if slices.ContainsFunc(list[:cap(list)], func(a pendingReply) bool { return !reflect.ValueOf(a).IsZero() }) {
				t.Errorf("what is kept of a pipe has something of it: %v", list[:cap(list)])
			}
		}
	})
}

// idle checks that a pipe through which nothing goes keeps nothing.
func (l *fakeConn) checkIdle(t interface{ Errorf(string, ...any) }) {
	if l.reorderBuffer.len() != 0 || l.earlyBytes != 0 || l.immediateMoved != 0 || len(l.immediate.Buf) != 0 {
		t.Errorf("an idle pipe has %d places, %d early and %d taken bytes, %d behind", l.reorderBuffer.len(), l.earlyBytes, l.immediateMoved, len(l.immediate.Buf))
	}
	if l.pending != nil || l.immediate.Buf != nil || l.stash != nil || l.ready != nil {
		t.Errorf("an idle pipe keeps memory")
	}
}

// Early replies are counted until their turn.
func TestReorderBufferCountsEarlyReplies(t *testing.T) {
	l := newFakeConn(&reorderPools{})
	for range 100 {
		l.forward(10)
	}
	size := len(l.replies[l.inFlight[99]])
	for i := 99; i > 49; i-- {
		l.arrive(i)
	}
	if low, high := 50*(size-1), 50*size; l.earlyBytes < low || l.earlyBytes > high {
		t.Errorf("%d bytes are early, want about %d", l.earlyBytes, high)
	}
	if len(l.ready) != 0 {
		t.Errorf("%q is ready", l.ready)
	}
	for range 50 {
		l.arrive(0)
	}
	if l.earlyBytes != 0 || !bytes.Equal(l.ready, l.want) {
		t.Errorf("%d bytes are early, ready %q", l.earlyBytes, l.ready)
	}
}

func TestReorderBufferRejectsUnknownTickets(t *testing.T) {
	l := newFakeConn(&reorderPools{})
	if l.complete(0, []byte("+x\r\n")) || l.find(0) != nil {
		t.Error("an empty pipe has a place")
	}
	l.forward(0)
	l.forward(0)
	first := l.inFlight[0]
	l.arrive(0)
	for _, ticket := range []uint64{first, first + 2, first - 1, 1 << 63} {
		if l.complete(ticket, []byte("+x\r\n")) || l.find(ticket) != nil {
			t.Errorf("there is a place for %d", ticket)
		}
	}
	l.arrive(0)
	l.emit()
	if !bytes.Equal(l.out, l.want) {
		t.Errorf("sent %q, want %q", l.out, l.want)
	}
}

// Commands go through pipes without an allocation, one at a time or many, whatever the
// order of their replies.
func TestReorderBufferDoesNotAllocate(t *testing.T) {
	memory := &reorderPools{}
	pipes := []reorderBuffer{{pools: memory}, {pools: memory}}
	info, reply := &command.Info{}, []byte("$5\r\nvalue\r\n")
	for _, many := range []uint64{1, 16, 64} {
		if n := testing.AllocsPerRun(100, func() {
			for i := range pipes {
				p := &pipes[i]
				first := p.nextTicket()
				for range many {
					p.push(info)
					p.immediate.Raw(reply)
					p.markImmediate()
				}
				for i := range many {
					if !p.complete(first+many-1-i, reply) {
						t.Fatal("no place")
					}
				}
				if want := int(2*many) * len(reply); len(p.ready) != want {
					t.Fatalf("%d bytes, want %d", len(p.ready), want)
				}
				p.emitted()
			}
		}); n != 0 {
			t.Errorf("%v allocations for %d", n, many)
		}
	}
}

// A loop keeps no more for its pipes than it says.
func TestReorderPoolsAreBounded(t *testing.T) {
	memory := &reorderPools{}
	for range 3 * maxFreeListItems {
		memory.putBuffer(make([]byte, 10, maxReusedBufferBytes))
		memory.putBuffer(make([]byte, 0, maxReusedBufferBytes+1))
		memory.putList(make([]pendingReply, 0, maxReusedPending))
		memory.putList(make([]pendingReply, 0, maxReusedPending+1))
		memory.putKeySet(keySet{bits: new([keySetWords]uint64)})
	}
	if len(memory.buffers) != maxFreeListItems || len(memory.lists) != maxFreeListItems || len(memory.keys) != maxFreeListItems {
		t.Errorf("%d buffers, %d lists, %d sets", len(memory.buffers), len(memory.lists), len(memory.keys))
	}
	for _, b := range memory.buffers {
		if len(b) != 0 || cap(b) > maxReusedBufferBytes {
			t.Errorf("a buffer of %d, %d used, is kept", cap(b), len(b))
		}
	}
}
