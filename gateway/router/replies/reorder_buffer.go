package replies

import (
	"fmt"
	"time"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// reorderBuffer keeps a client's replies in command order while some of the commands are running elsewhere.
type reorderBuffer struct {
	pending        []Pending // pending[head:] is outstanding, in command order
	head           int
	first          uint64       // ticket of pending[head]
	immediate      reply.Writer // replies of inline commands that are queued behind a pending reply
	immediateMoved int          // bytes of immediate already moved to ready
	stash          []byte       // replies that arrived out of order
	earlyBytes     int          // bytes in stash that are still waiting for earlier replies
	pools          *Pools       // shared by all reorder buffers of the event loop
	ready          []byte       // replies that are in order and can be sent
}

// Pending is the placeholder for the reply to one in-flight command. Its exported fields hold the state of that command
// for the Queue's user.
type Pending struct {
	Cmd     *command.Info
	Running bool // the command has started, and has not been returned unexecuted
	// ReadOnly, Ordered and Slot describe the request with which the command was last sent to another node. Answered
	// means that the node has executed it and replied.
	ReadOnly, Ordered, Answered bool
	Slot                        uint16
	Queued                      []*command.Info // the commands of an EXEC
	// Limits is engine.Probation if the command was in flight when the connection to its node broke.
	Limits             engine.LimitClass
	Deadline           time.Time     // when to stop retrying if the shard was not where the topology said
	Timing             *stats.Timing // nil if the command is not timed
	FlushInvalidations func()        // ends the command's batch of invalidations; may be nil

	arrived  bool // the reply arrived out of order
	from, to int  // its range in stash, if arrived is true
	end      int  // end offset in immediate of the replies that directly follow it
}

// These limits apply to the reorder buffer of each connection.
const (
	// MaxInFlight is the maximum number of commands in flight.
	MaxInFlight = 1024
	// maxEarlyBytes limits the size of the replies that are waiting for earlier ones.
	maxEarlyBytes = eventloop.SoftOutputLimit
)

// Pools holds the free lists that the Queues of an event loop share, so that a Queue with no pending replies holds no
// memory. The zero value is ready to use.
type Pools struct {
	lists   freeList[[]Pending]
	buffers freeList[[]byte]
}

// freeList is a stack of reusable values.
type freeList[T any] []T

// These constants limit the number and size of the items in a free list.
const (
	maxFreeListItems     = 128
	maxReusedPending     = 256
	maxReusedBufferBytes = 32 << 10
)

// get removes and returns an item, or returns the zero value if the list is empty.
func (l *freeList[T]) get() (v T) {
	if n := len(*l) - 1; n >= 0 {
		v, *l = (*l)[n], (*l)[:n]
	}
	return v
}

func (l *freeList[T]) put(v T) {
	if len(*l) < maxFreeListItems {
		*l = append(*l, v)
	}
}

// putBuffer keeps a buffer for reuse, or passes a large one to the process's pool. The buffer must no longer be
// referenced.
func (p *Pools) putBuffer(b []byte) {
	if cap(b) > maxReusedBufferBytes {
		bulk.Put(b)
	} else if cap(b) > 0 {
		p.buffers.put(b[:0])
	}
}

// putList keeps a cleared list for reuse.
func (p *Pools) putList(l []Pending) {
	if cap(l) > 0 && cap(l) <= maxReusedPending {
		p.lists.put(l[:0])
	}
}

// Len returns the number of pending replies.
func (b *reorderBuffer) Len() int { return len(b.pending) - b.head }

// FirstTicket returns the ticket of the oldest pending reply.
func (b *reorderBuffer) FirstTicket() uint64 { return b.first }

// NextTicket returns the ticket that the next call to Push will assign.
func (b *reorderBuffer) NextTicket() uint64 { return b.first + uint64(b.Len()) }

// MarkImmediate orders the output that has been written to Queue.Out after the last pending reply. Call it after each
// inline reply.
func (b *reorderBuffer) MarkImmediate() {
	if b.Len() > 0 {
		b.pending[len(b.pending)-1].end = len(b.immediate.Buf)
	}
}

// Push adds a pending reply for a command and returns its ticket.
func (b *reorderBuffer) Push(info *command.Info) uint64 {
	if b.pending == nil {
		b.pending, b.immediate.Buf = b.pools.lists.get(), b.pools.buffers.get()
	}
	if b.head > 0 && len(b.pending) == cap(b.pending) {
		n := copy(b.pending, b.pending[b.head:])
		clear(b.pending[n:])
		b.pending, b.head = b.pending[:n], 0
	}
	b.pending = append(b.pending, Pending{Cmd: info, end: len(b.immediate.Buf)})
	return b.NextTicket() - 1
}

// Complete stores the reply for a ticket and moves all replies that are now in order to ready. It returns false if the
// ticket is not pending. It does not retain reply.
func (b *reorderBuffer) Complete(ticket uint64, reply []byte) bool {
	index := ticket - b.first
	if index >= uint64(b.Len()) {
		return false
	}
	// A second reply would replace the first, which is waiting for its turn (write-path.md, invariant 5).
	if invariants.Enabled && b.pending[b.head+int(index)].arrived {
		panic(fmt.Sprintf("replies: ticket %d is completed twice", ticket))
	}
	if index > 0 {
		if b.stash == nil {
			b.stash = b.pools.buffers.get()
		}
		entry := &b.pending[b.head+int(index)]
		entry.from = len(b.stash)
		b.stash = bulk.AppendPooled(b.stash, reply)
		entry.arrived, entry.to = true, len(b.stash)
		b.earlyBytes += len(reply)
		return true
	}
	if b.ready == nil {
		b.ready = b.pools.buffers.get()
	}
	b.ready = bulk.AppendPooled(b.ready, reply)
	b.shift()
	for b.Len() > 0 && b.pending[b.head].arrived {
		entry := &b.pending[b.head]
		b.ready = bulk.AppendPooled(b.ready, b.stash[entry.from:entry.to])
		b.earlyBytes -= entry.to - entry.from
		b.shift()
	}
	if b.earlyBytes == 0 {
		b.stash = b.stash[:0]
	}
	if b.Len() == 0 {
		b.release()
	}
	return true
}

// shift removes the first pending reply, whose bytes are already in ready, and appends the immediate replies that
// follow it.
func (b *reorderBuffer) shift() {
	entry := &b.pending[b.head]
	b.ready = bulk.AppendPooled(b.ready, b.immediate.Buf[b.immediateMoved:entry.end])
	b.immediateMoved = entry.end
	*entry = Pending{}
	b.head++
	b.first++
}

// release returns the memory of a buffer without pending replies to the pools. It keeps ready, which has yet to be
// sent.
func (b *reorderBuffer) release() {
	b.pools.putList(b.pending)
	b.pools.putBuffer(b.immediate.Buf)
	b.pools.putBuffer(b.stash)
	b.pending, b.immediate.Buf, b.stash = nil, nil, nil
	b.head, b.immediateMoved = 0, 0
}

// emitted releases ready after its contents have been written to the connection.
func (b *reorderBuffer) emitted() {
	b.pools.putBuffer(b.ready)
	b.ready = nil
}

// Find returns the pending reply for a ticket, or nil if the ticket is no longer pending.
func (b *reorderBuffer) Find(ticket uint64) *Pending {
	if index := ticket - b.first; index < uint64(b.Len()) {
		return &b.pending[b.head+int(index)]
	}
	return nil
}
