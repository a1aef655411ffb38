package replies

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

func newFakeConn(pools *Pools) *fakeConn {
	return &fakeConn{reorderBuffer: reorderBuffer{pools: pools}, replies: map[uint64][]byte{}}
}

// nextReply generates the reply to the next command and appends it to the expected output.
func (c *fakeConn) nextReply(padding int) []byte {
	c.n++
	reply := fmt.Appendf(nil, "+%d%s\r\n", c.n, strings.Repeat(".", padding))
	c.want = append(c.want, reply...)
	return reply
}

// forward simulates a command that is forwarded to another shard or node.
func (c *fakeConn) forward(padding int) {
	ticket := c.Push(&command.Info{})
	c.MarkImmediate()
	c.inFlight = append(c.inFlight, ticket)
	c.replies[ticket] = c.nextReply(padding)
}

// run simulates a command that runs inline.
func (c *fakeConn) run(padding int) {
	reply := c.nextReply(padding)
	if c.reorderBuffer.Len() == 0 {
		c.out = append(c.out, reply...)
	} else {
		c.immediate.Raw(reply)
	}
	c.MarkImmediate()
}

// arrive delivers the reply to the i-th in-flight command.
func (c *fakeConn) arrive(i int) bool {
	ticket := c.inFlight[i]
	c.inFlight = append(c.inFlight[:i], c.inFlight[i+1:]...)
	return c.Complete(ticket, c.replies[ticket])
}

func (c *fakeConn) emit() {
	c.out = append(c.out, c.ready...)
	c.reorderBuffer.emitted()
}

// Clients receive replies in command order, whatever order the replies arrive in. Clients never see each other's
// replies, even though their buffers share pooled memory.
func TestReorderBufferKeepsCommandOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		pools := &Pools{}
		conns := []*fakeConn{newFakeConn(pools), newFakeConn(pools), newFakeConn(pools)}
		padding := rapid.SampledFrom([]int{0, 0, 3, 600})
		for range rapid.IntRange(1, 200).Draw(t, "steps") {
			c := rapid.SampledFrom(conns).Draw(t, "conn")
			switch step := rapid.IntRange(0, 6).Draw(t, "step"); {
			case step <= 1:
				c.forward(padding.Draw(t, "padding"))
			case step <= 3:
				if c.reorderBuffer.Len() == 0 {
					c.emit() // the real connection also emits before it runs more commands
				}
				c.run(padding.Draw(t, "padding"))
			case step <= 5 && len(c.inFlight) > 0:
				if !c.arrive(rapid.IntRange(0, len(c.inFlight)-1).Draw(t, "index")) {
					t.Fatal("a pending ticket was rejected")
				}
			case step == 6:
				c.emit()
			}
			if !bytes.HasPrefix(c.want, append(bytes.Clone(c.out), c.ready...)) {
				t.Fatalf("sent %q, ready %q; want %q", c.out, c.ready, c.want)
			}
		}
		for _, c := range conns {
			for len(c.inFlight) > 0 {
				c.arrive(rapid.IntRange(0, len(c.inFlight)-1).Draw(t, "index"))
			}
			c.emit()
			if !bytes.Equal(c.out, c.want) {
				t.Fatalf("sent %q, want %q", c.out, c.want)
			}
			c.checkIdle(t)
		}
		for _, list := range pools.lists {
			if slices.ContainsFunc(list[:cap(list)], func(a Pending) bool {
				return !reflect.ValueOf(a).IsZero()
			}) {
				t.Errorf("a pooled list was not cleared: %v", list[:cap(list)])
			}
		}
	})
}

// checkIdle checks that a buffer without pending replies retains no state or memory.
func (c *fakeConn) checkIdle(t interface{ Errorf(string, ...any) }) {
	if c.reorderBuffer.Len() != 0 || c.earlyBytes != 0 || c.immediateMoved != 0 || len(c.immediate.Buf) != 0 {
		t.Errorf("an idle buffer has %d pending replies, %d early bytes, %d moved bytes and %d immediate bytes",
			c.reorderBuffer.Len(), c.earlyBytes, c.immediateMoved, len(c.immediate.Buf))
	}
	if c.pending != nil || c.immediate.Buf != nil || c.stash != nil || c.ready != nil {
		t.Errorf("an idle buffer retains memory")
	}
}

// An out-of-order reply counts toward earlyBytes until all earlier replies have arrived.
func TestReorderBufferCountsEarlyReplies(t *testing.T) {
	c := newFakeConn(&Pools{})
	for range 100 {
		c.forward(10)
	}
	size := len(c.replies[c.inFlight[99]])
	for i := 99; i > 49; i-- {
		c.arrive(i)
	}
	if low, high := 50*(size-1), 50*size; c.earlyBytes < low || c.earlyBytes > high {
		t.Errorf("earlyBytes = %d, want about %d", c.earlyBytes, high)
	}
	if len(c.ready) != 0 {
		t.Errorf("ready = %q, want it to be empty", c.ready)
	}
	for range 50 {
		c.arrive(0)
	}
	if c.earlyBytes != 0 || !bytes.Equal(c.ready, c.want) {
		t.Errorf("earlyBytes = %d, ready = %q", c.earlyBytes, c.ready)
	}
}

func TestReorderBufferRejectsUnknownTickets(t *testing.T) {
	c := newFakeConn(&Pools{})
	if c.Complete(0, []byte("+x\r\n")) || c.Find(0) != nil {
		t.Error("an empty buffer accepted a ticket")
	}
	c.forward(0)
	c.forward(0)
	first := c.inFlight[0]
	c.arrive(0)
	for _, ticket := range []uint64{first, first + 2, first - 1, 1 << 63} {
		if c.Complete(ticket, []byte("+x\r\n")) || c.Find(ticket) != nil {
			t.Errorf("unknown ticket %d was accepted", ticket)
		}
	}
	c.arrive(0)
	c.emit()
	if !bytes.Equal(c.out, c.want) {
		t.Errorf("sent %q, want %q", c.out, c.want)
	}
}

// A reorder buffer does not allocate in steady state, with one command in flight or many, even if replies arrive out of
// order.
func TestReorderBufferDoesNotAllocate(t *testing.T) {
	pools := &Pools{}
	buffers := []reorderBuffer{{pools: pools}, {pools: pools}}
	info, reply := &command.Info{}, []byte("$5\r\nvalue\r\n")
	for _, inFlight := range []uint64{1, 16, 64} {
		if n := testing.AllocsPerRun(100, func() {
			for i := range buffers {
				p := &buffers[i]
				first := p.NextTicket()
				for range inFlight {
					p.Push(info)
					p.immediate.Raw(reply)
					p.MarkImmediate()
				}
				for i := range inFlight {
					if !p.Complete(first+inFlight-1-i, reply) {
						t.Fatal("a pending ticket was rejected")
					}
				}
				if want := int(2*inFlight) * len(reply); len(p.ready) != want {
					t.Fatalf("%d bytes are ready, want %d", len(p.ready), want)
				}
				p.emitted()
			}
		}); n != 0 {
			t.Errorf("%v allocations with %d commands in flight", n, inFlight)
		}
	}
}

// An event loop's pools stay within their limits on item count and item size.
func TestReorderPoolsAreBounded(t *testing.T) {
	pools := &Pools{}
	for range 3 * maxFreeListItems {
		pools.putBuffer(make([]byte, 10, maxReusedBufferBytes))
		pools.putBuffer(make([]byte, 0, maxReusedBufferBytes+1))
		pools.putList(make([]Pending, 0, maxReusedPending))
		pools.putList(make([]Pending, 0, maxReusedPending+1))
	}
	if len(pools.buffers) != maxFreeListItems || len(pools.lists) != maxFreeListItems {
		t.Errorf("%d buffers, %d lists", len(pools.buffers), len(pools.lists))
	}
	for _, b := range pools.buffers {
		if len(b) != 0 || cap(b) > maxReusedBufferBytes {
			t.Errorf("the pool kept a buffer with capacity %d and length %d", cap(b), len(b))
		}
	}
}
