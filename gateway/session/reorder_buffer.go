package session

import (
	"time"

	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/stats"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// reorderBuffer keeps a client's replies in command order while some of the commands are running elsewhere.
type reorderBuffer struct {
	pending        []pendingReply // pending[head:] is outstanding, in command order
	head           int
	first          uint64        // ticket of pending[head]
	immediate      reply.Writer  // replies of inline commands that are queued behind a pending reply
	immediateMoved int           // bytes of immediate already moved to ready
	stash          []byte        // replies that arrived out of order
	earlyBytes     int           // bytes in stash that are still waiting for earlier replies
	pools          *reorderPools // shared by all reorder buffers of the event loop
	ready          []byte        // replies that are in order and can be sent
}

// pendingReply is the placeholder for the reply to one in-flight command.
type pendingReply struct {
	info     *command.Info
	arrived  bool // the reply arrived out of order
	from, to int  // its range in stash, if arrived is true
	end      int  // end offset in immediate of the replies that directly follow it

	sent     bool // the command has been sent to its shard
	deferred bool // waiting for the client to read earlier replies; see peer.ReplyHandler
	// allowance is engine.Probation if the command was in flight when the connection to its node broke.
	allowance          engine.LimitClass
	deadline           time.Time     // when to stop retrying if the shard was not where the topology said
	timing             *stats.Timing // nil if the command is not timed
	flushInvalidations func()        // ends the command's batch (see Tracker.Batch); may be nil
}

// These limits apply to the reorder buffer of each connection.
const (
	// maxInFlight is the maximum number of commands in flight.
	maxInFlight = 1024
	// maxEarlyBytes limits the size of the replies that are waiting for earlier ones.
	maxEarlyBytes = eventloop.SoftOutputLimit
)

// reorderPools holds the free lists that the reorder buffers of an event loop share. A reorder buffer with no pending
// replies holds no memory.
type reorderPools struct {
	lists   freeList[[]pendingReply]
	buffers freeList[[]byte]
	keys    freeList[keySet] // cleared sets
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
func (s *freeList[T]) get() (v T) {
	if n := len(*s) - 1; n >= 0 {
		v, *s = (*s)[n], (*s)[:n]
	}
	return v
}

func (s *freeList[T]) put(v T) {
	if len(*s) < maxFreeListItems {
		*s = append(*s, v)
	}
}

// putBuffer keeps a buffer for reuse. The buffer must no longer be referenced.
func (m *reorderPools) putBuffer(b []byte) {
	if cap(b) > 0 && cap(b) <= maxReusedBufferBytes {
		m.buffers.put(b[:0])
	}
}

// putList keeps a cleared list for reuse.
func (m *reorderPools) putList(l []pendingReply) {
	if cap(l) > 0 && cap(l) <= maxReusedPending {
		m.lists.put(l[:0])
	}
}

func (m *reorderPools) putKeySet(b keySet) {
	if b.bits != nil {
		b.clear()
		m.keys.put(b)
	}
}

// len returns the number of pending replies.
func (p *reorderBuffer) len() int { return len(p.pending) - p.head }

// nextTicket returns the ticket that the next call to push will assign.
func (p *reorderBuffer) nextTicket() uint64 { return p.first + uint64(p.len()) }

// markImmediate orders everything written to immediate so far after the last pending reply.
func (p *reorderBuffer) markImmediate() {
	if p.len() > 0 {
		p.pending[len(p.pending)-1].end = len(p.immediate.Buf)
	}
}

// push adds a pending reply for a command and returns its ticket.
func (p *reorderBuffer) push(info *command.Info) uint64 {
	if p.pending == nil {
		p.pending, p.immediate.Buf = p.pools.lists.get(), p.pools.buffers.get()
	}
	if p.head > 0 && len(p.pending) == cap(p.pending) {
		n := copy(p.pending, p.pending[p.head:])
		clear(p.pending[n:])
		p.pending, p.head = p.pending[:n], 0
	}
	p.pending = append(p.pending, pendingReply{info: info, end: len(p.immediate.Buf)})
	return p.nextTicket() - 1
}

// complete stores the reply for a ticket and moves all replies that are now in order to ready. It returns false if the
// ticket is not pending.
func (p *reorderBuffer) complete(ticket uint64, reply []byte) bool {
	at := ticket - p.first
	if at >= uint64(p.len()) {
		return false
	}
	if at > 0 {
		if p.stash == nil {
			p.stash = p.pools.buffers.get()
		}
		l := &p.pending[p.head+int(at)]
		l.from = len(p.stash)
		p.stash = append(p.stash, reply...)
		l.arrived, l.to = true, len(p.stash)
		p.earlyBytes += len(reply)
		return true
	}
	if p.ready == nil {
		p.ready = p.pools.buffers.get()
	}
	p.ready = bulk.Append(p.ready, reply)
	p.shift()
	for p.len() > 0 && p.pending[p.head].arrived {
		l := &p.pending[p.head]
		p.ready = append(p.ready, p.stash[l.from:l.to]...)
		p.earlyBytes -= l.to - l.from
		p.shift()
	}
	if p.earlyBytes == 0 {
		p.stash = p.stash[:0]
	}
	if p.len() == 0 {
		p.release()
	}
	return true
}

// shift removes the first pending reply, whose bytes are already in ready, and appends the immediate replies that
// follow it.
func (p *reorderBuffer) shift() {
	l := &p.pending[p.head]
	p.ready = append(p.ready, p.immediate.Buf[p.immediateMoved:l.end]...)
	p.immediateMoved = l.end
	*l = pendingReply{}
	p.head++
	p.first++
}

// release returns the memory of a buffer without pending replies to the pools. It keeps ready, which has yet to be
// sent.
func (p *reorderBuffer) release() {
	p.pools.putList(p.pending)
	p.pools.putBuffer(p.immediate.Buf)
	p.pools.putBuffer(p.stash)
	p.pending, p.immediate.Buf, p.stash = nil, nil, nil
	p.head, p.immediateMoved = 0, 0
}

// emitted releases ready after its contents have been written to the connection.
func (p *reorderBuffer) emitted() {
	p.pools.putBuffer(p.ready)
	p.ready = nil
}

// find returns the pending reply for a ticket, or nil if the ticket is no longer pending.
func (p *reorderBuffer) find(ticket uint64) *pendingReply {
	if at := ticket - p.first; at < uint64(p.len()) {
		return &p.pending[p.head+int(at)]
	}
	return nil
}
