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

// fakeConn models a client connection around a reorderBuffer. It tracks the output sent so far and the commands in
// flight.
type fakeConn struct {
	reorderBuffer
	out, want []byte
	inFlight  []uint64 // tickets of the in-flight commands
	replies   map[uint64][]byte
	n         int
}

func newFakeConn(memory *reorderPools) *fakeConn {
	return &fakeConn{reorderBuffer: reorderBuffer{pools: memory}, replies: map[uint64][]byte{}}
}

// nextReply generates the reply to the next command and appends it to the expected output.
func (l *fakeConn) nextReply(padding int) []byte {
	l.n++
	reply := fmt.Appendf(nil, "+%d%s\r\n", l.n, strings.Repeat(".", padding))
	l.want = append(l.want, reply...)
	return reply
}

// forward simulates a command that runs elsewhere.
func (l *fakeConn) forward(padding int) {
	ticket := l.push(&command.Info{})
	l.markImmediate()
	l.inFlight = append(l.inFlight, ticket)
	l.replies[ticket] = l.nextReply(padding)
}

// run simulates a command that runs inline.
func (l *fakeConn) run(padding int) {
	reply := l.nextReply(padding)
	if l.reorderBuffer.len() == 0 {
		l.out = append(l.out, reply...)
	} else {
		l.immediate.Raw(reply)
	}
	l.markImmediate()
}

// arrive delivers the reply to the i-th in-flight command.
func (l *fakeConn) arrive(i int) bool {
	ticket := l.inFlight[i]
	l.inFlight = append(l.inFlight[:i], l.inFlight[i+1:]...)
	return l.complete(ticket, l.replies[ticket])
}

func (l *fakeConn) emit() {
	l.out = append(l.out, l.ready...)
	l.reorderBuffer.emitted()
}

// Clients receive replies in command order regardless of the order of arrival. They never see each other's replies,
// even though their buffers share pooled memory.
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
					l.emit() // the real connection also emits before it runs more commands
				}
				l.run(padding.Draw(t, "padding"))
			case step <= 5 && len(l.inFlight) > 0:
				if !l.arrive(rapid.IntRange(0, len(l.inFlight)-1).Draw(t, "which")) {
					t.Fatal("a pending ticket was rejected")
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
			if slices.ContainsFunc(list[:cap(list)], func(a pendingReply) bool {
				return !reflect.ValueOf(a).IsZero()
			}) {
				t.Errorf("a pooled list was not cleared: %v", list[:cap(list)])
			}
		}
	})
}

// checkIdle checks that a buffer without pending replies retains no state or memory.
func (l *fakeConn) checkIdle(t interface{ Errorf(string, ...any) }) {
	if l.reorderBuffer.len() != 0 || l.earlyBytes != 0 || l.immediateMoved != 0 || len(l.immediate.Buf) != 0 {
		t.Errorf("an idle buffer has %d pending replies, %d early bytes, %d moved bytes and %d immediate bytes",
			l.reorderBuffer.len(), l.earlyBytes, l.immediateMoved, len(l.immediate.Buf))
	}
	if l.pending != nil || l.immediate.Buf != nil || l.stash != nil || l.ready != nil {
		t.Errorf("an idle buffer retains memory")
	}
}

// Out-of-order replies are counted until the earlier replies arrive.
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
		t.Errorf("earlyBytes = %d, want about %d", l.earlyBytes, high)
	}
	if len(l.ready) != 0 {
		t.Errorf("ready = %q, want it to be empty", l.ready)
	}
	for range 50 {
		l.arrive(0)
	}
	if l.earlyBytes != 0 || !bytes.Equal(l.ready, l.want) {
		t.Errorf("earlyBytes = %d, ready = %q", l.earlyBytes, l.ready)
	}
}

func TestReorderBufferRejectsUnknownTickets(t *testing.T) {
	l := newFakeConn(&reorderPools{})
	if l.complete(0, []byte("+x\r\n")) || l.find(0) != nil {
		t.Error("an empty buffer accepted a ticket")
	}
	l.forward(0)
	l.forward(0)
	first := l.inFlight[0]
	l.arrive(0)
	for _, ticket := range []uint64{first, first + 2, first - 1, 1 << 63} {
		if l.complete(ticket, []byte("+x\r\n")) || l.find(ticket) != nil {
			t.Errorf("unknown ticket %d was accepted", ticket)
		}
	}
	l.arrive(0)
	l.emit()
	if !bytes.Equal(l.out, l.want) {
		t.Errorf("sent %q, want %q", l.out, l.want)
	}
}

// A reorder buffer does not allocate in steady state, with one command in flight or many, even if replies arrive out of
// order.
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
						t.Fatal("a pending ticket was rejected")
					}
				}
				if want := int(2*many) * len(reply); len(p.ready) != want {
					t.Fatalf("%d bytes are ready, want %d", len(p.ready), want)
				}
				p.emitted()
			}
		}); n != 0 {
			t.Errorf("%v allocations with %d commands in flight", n, many)
		}
	}
}

// The pools of an event loop stay within their limits on item count and item size.
func TestReorderPoolsAreBounded(t *testing.T) {
	memory := &reorderPools{}
	for range 3 * maxFreeListItems {
		memory.putBuffer(make([]byte, 10, maxReusedBufferBytes))
		memory.putBuffer(make([]byte, 0, maxReusedBufferBytes+1))
		memory.putList(make([]pendingReply, 0, maxReusedPending))
		memory.putList(make([]pendingReply, 0, maxReusedPending+1))
		memory.putKeySet(keySet{bits: new([keySetWords]uint64)})
	}
	if len(memory.buffers) != maxFreeListItems || len(memory.lists) != maxFreeListItems ||
		len(memory.keys) != maxFreeListItems {
		t.Errorf("%d buffers, %d lists, %d sets", len(memory.buffers), len(memory.lists), len(memory.keys))
	}
	for _, b := range memory.buffers {
		if len(b) != 0 || cap(b) > maxReusedBufferBytes {
			t.Errorf("the pool kept a buffer with capacity %d and length %d", cap(b), len(b))
		}
	}
}
