package session

import (
	"time"

	"github.com/troupedb/troupe/gateway/netloop"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// pipe is a reorder buffer: it keeps the replies to a client in the order of its commands while some
// of them are awaited from elsewhere.
type pipe struct {
	awaited []awaited // from head on, in the order of the commands
	head    int
	first   uint64       // ticket of awaited[head]
	behind  reply.Writer // replies of commands that ran at once, behind an awaited one
	taken   int          // how much of behind has moved to ready
	stash   []byte       // replies that arrived before earlier ones
	early   int          // bytes in stash that still wait for those
	memory  *pipeMemory  // of all pipes of the loop
	ready   []byte       // in order, to be sent
}

// awaited is the reply to one command that is in flight.
type awaited struct {
	info     *command.Info
	here     bool // it arrived early
	from, to int  // where it is in stash then
	end      int  // in behind, of the replies that follow directly

	sent     bool // the command was sent to its shard
	deferred bool // it waits until the client has read earlier replies, see peer.Asker
	// allowance is engine.Probation if the command was in flight when the connection to its node broke.
	allowance engine.LimitClass
	deadline  time.Time // for finding the shard, if it was not where the directory said
	timing    *timing   // nil: it is not timed
	tell      func()    // ends its batch, see Copies.Batch; nil: it has none
}

// Bounds of one connection's pipe.
const (
	// maxInFlight is how many commands may be in flight.
	maxInFlight = 1024
	// maxEarly is how many bytes of replies may wait for those before them.
	maxEarly = netloop.SoftOutput
)

// pipeMemory is memory that the pipes of a loop share. A pipe that awaits nothing has none.
type pipeMemory struct {
	lists   spares[[]awaited]
	buffers spares[[]byte]
	keys    spares[keySet] // empty ones
}

// spares is a free list.
type spares[T any] []T

// Bounds of the free lists: how many items, and how large ones.
const (
	maxSparePipes = 128
	keptAwaited   = 256
	keptBuffer    = 32 << 10
)

// take returns an item, or the zero value if there is none.
func (s *spares[T]) take() (v T) {
	if n := len(*s) - 1; n >= 0 {
		v, *s = (*s)[n], (*s)[:n]
	}
	return v
}

func (s *spares[T]) give(v T) {
	if len(*s) < maxSparePipes {
		*s = append(*s, v)
	}
}

// giveBuffer keeps a buffer that nobody uses any more.
func (m *pipeMemory) giveBuffer(b []byte) {
	if cap(b) > 0 && cap(b) <= keptBuffer {
		m.buffers.give(b[:0])
	}
}

// giveList keeps a list that was cleared.
func (m *pipeMemory) giveList(l []awaited) {
	if cap(l) > 0 && cap(l) <= keptAwaited {
		m.lists.give(l[:0])
	}
}

func (m *pipeMemory) giveKeySet(b keySet) {
	if b.bits != nil {
		b.clear()
		m.keys.give(b)
	}
}

// len is how many replies are awaited.
func (p *pipe) len() int { return len(p.awaited) - p.head }

// next is the ticket of the next reply that will be awaited.
func (p *pipe) next() uint64 { return p.first + uint64(p.len()) }

// follow puts what was written to behind after the last awaited reply.
func (p *pipe) follow() {
	if p.len() > 0 {
		p.awaited[len(p.awaited)-1].end = len(p.behind.Buf)
	}
}

// push awaits the reply to a command, and returns its ticket.
func (p *pipe) push(info *command.Info) uint64 {
	if p.awaited == nil {
		p.awaited, p.behind.Buf = p.memory.lists.take(), p.memory.buffers.take()
	}
	if p.head > 0 && len(p.awaited) == cap(p.awaited) {
		n := copy(p.awaited, p.awaited[p.head:])
		clear(p.awaited[n:])
		p.awaited, p.head = p.awaited[:n], 0
	}
	p.awaited = append(p.awaited, awaited{info: info, end: len(p.behind.Buf)})
	return p.next() - 1
}

// put takes an awaited reply, and moves what is in order to ready. It is false if no reply
// with this ticket is awaited.
func (p *pipe) put(ticket uint64, reply []byte) bool {
	at := ticket - p.first
	if at >= uint64(p.len()) {
		return false
	}
	if at > 0 {
		if p.stash == nil {
			p.stash = p.memory.buffers.take()
		}
		l := &p.awaited[p.head+int(at)]
		l.from = len(p.stash)
		p.stash = append(p.stash, reply...)
		l.here, l.to = true, len(p.stash)
		p.early += len(reply)
		return true
	}
	if p.ready == nil {
		p.ready = p.memory.buffers.take()
	}
	p.ready = bulk.Append(p.ready, reply)
	p.shift()
	for p.len() > 0 && p.awaited[p.head].here {
		l := &p.awaited[p.head]
		p.ready = append(p.ready, p.stash[l.from:l.to]...)
		p.early -= l.to - l.from
		p.shift()
	}
	if p.early == 0 {
		p.stash = p.stash[:0]
	}
	if p.len() == 0 {
		p.release()
	}
	return true
}

// shift removes the first awaited reply, which is in ready, and moves there what follows it.
func (p *pipe) shift() {
	l := &p.awaited[p.head]
	p.ready = append(p.ready, p.behind.Buf[p.taken:l.end]...)
	p.taken = l.end
	*l = awaited{}
	p.head++
	p.first++
}

// release releases the memory of a pipe that awaits nothing, but for ready, which is still to be sent.
func (p *pipe) release() {
	p.memory.giveList(p.awaited)
	p.memory.giveBuffer(p.behind.Buf)
	p.memory.giveBuffer(p.stash)
	p.awaited, p.behind.Buf, p.stash = nil, nil, nil
	p.head, p.taken = 0, 0
}

// emitted is called when what was ready has been sent.
func (p *pipe) emitted() {
	p.memory.giveBuffer(p.ready)
	p.ready = nil
}

// find returns the awaited reply with a ticket, nil if there is none any more.
func (p *pipe) find(ticket uint64) *awaited {
	if at := ticket - p.first; at < uint64(p.len()) {
		return &p.awaited[p.head+int(at)]
	}
	return nil
}
