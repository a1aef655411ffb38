package session

import (
	"time"

	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// pipe is a reorder buffer: it keeps the replies to a client in the order of its commands while some
// of them are awaited from elsewhere.
type reorderBuffer struct {
	pending        []pendingReply // from head on, in the order of the commands
	head           int
	first          uint64        // ticket of awaited[head]
	immediate      reply.Writer  // replies of commands that ran at once, behind an awaited one
	immediateMoved int           // how much of behind has moved to ready
	stash          []byte        // replies that arrived before earlier ones
	earlyBytes     int           // bytes in stash that still wait for those
	pools          *reorderPools // of all pipes of the loop
	ready          []byte        // in order, to be sent
}

// awaited is the reply to one command that is in flight.
type pendingReply struct {
	info     *command.Info
	arrived  bool // it arrived early
	from, to int  // where it is in stash then
	end      int  // in behind, of the replies that follow directly

	sent     bool // the command was sent to its shard
	deferred bool // it waits until the client has read earlier replies, see peer.Asker
	// allowance is engine.Probation if the command was in flight when the connection to its node broke.
	allowance          engine.LimitClass
	deadline           time.Time // for finding the shard, if it was not where the directory said
	timing             *timing   // nil: it is not timed
	flushInvalidations func()    // ends its batch, see Copies.Batch; nil: it has none
}

// Bounds of one connection's pipe.
const (
	// maxInFlight is how many commands may be in flight.
	maxInFlight = 1024
	// maxEarly is how many bytes of replies may wait for those before them.
	maxEarlyBytes = eventloop.SoftOutputLimit
)

// pipeMemory is memory that the pipes of a loop share. A pipe that awaits nothing has none.
type reorderPools struct {
	lists   freeList[[]pendingReply]
	buffers freeList[[]byte]
	keys    freeList[keySet] // empty ones
}

// spares is a free list.
type freeList[T any] []T

// Bounds of the free lists: how many items, and how large ones.
const (
	maxFreeListItems     = 128
	maxReusedPending     = 256
	maxReusedBufferBytes = 32 << 10
)

// take returns an item, or the zero value if there is none.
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

// giveBuffer keeps a buffer that nobody uses any more.
func (m *reorderPools) putBuffer(b []byte) {
	if cap(b) > 0 && cap(b) <= maxReusedBufferBytes {
		m.buffers.put(b[:0])
	}
}

// giveList keeps a list that was cleared.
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

// len is how many replies are awaited.
func (p *reorderBuffer) len() int { return len(p.pending) - p.head }

// next is the ticket of the next reply that will be awaited.
func (p *reorderBuffer) nextTicket() uint64 { return p.first + uint64(p.len()) }

// follow puts what was written to behind after the last awaited reply.
func (p *reorderBuffer) markImmediate() {
	if p.len() > 0 {
		p.pending[len(p.pending)-1].end = len(p.immediate.Buf)
	}
}

// push awaits the reply to a command, and returns its ticket.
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

// put takes an awaited reply, and moves what is in order to ready. It is false if no reply
// with this ticket is awaited.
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

// shift removes the first awaited reply, which is in ready, and moves there what follows it.
func (p *reorderBuffer) shift() {
	l := &p.pending[p.head]
	p.ready = append(p.ready, p.immediate.Buf[p.immediateMoved:l.end]...)
	p.immediateMoved = l.end
	*l = pendingReply{}
	p.head++
	p.first++
}

// release releases the memory of a pipe that awaits nothing, but for ready, which is still to be sent.
func (p *reorderBuffer) release() {
	p.pools.putList(p.pending)
	p.pools.putBuffer(p.immediate.Buf)
	p.pools.putBuffer(p.stash)
	p.pending, p.immediate.Buf, p.stash = nil, nil, nil
	p.head, p.immediateMoved = 0, 0
}

// emitted is called when what was ready has been sent.
func (p *reorderBuffer) emitted() {
	p.pools.putBuffer(p.ready)
	p.ready = nil
}

// find returns the awaited reply with a ticket, nil if there is none any more.
func (p *reorderBuffer) find(ticket uint64) *pendingReply {
	if at := ticket - p.first; at < uint64(p.len()) {
		return &p.pending[p.head+int(at)]
	}
	return nil
}
