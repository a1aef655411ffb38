package router

import (
	"bytes"
	"hash/maphash"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/wire"
)

// Identical reads of a hot key that an event loop forwards in one iteration share one request, and each gets a copy of
// the reply. Nothing is cached. A key is hot if the loop has read it recently. Other reads cost one table lookup.
//
// Invariants:
//  1. A read joins only a request that has not been sent, so it sees every write that was acknowledged before it began.
//  2. Any other command on the key closes the request, so a read never overtakes an earlier command on its key.
//  3. A combined read carries no wire.Burst, because its clients cannot be deferred together. It therefore neither
//     follows a command of a wave, nor is followed by an ordered one; see wave.admit.

const (
	// recentReadCount is the number of keys that a loop remembers. It is a power of two.
	recentReadCount = 256
	// maxCombinedBytes limits the size of the arguments of a combined read, and maxReaders the number of its readers.
	maxCombinedBytes = 512
	maxReaders       = 4096
	// maxSmallReply is the size of a reply, in bytes, up to which pipelines need no flow control.
	maxSmallReply = 8 << 10
	// maxIdleReads limits the number of combinedReads that a loop keeps for reuse.
	maxIdleReads = 32
)

// readCombiner is the state with which a loop combines reads. The zero value is ready to use.
type readCombiner struct {
	recent *[recentReadCount]recentRead // indexed by the hash of the key; nil before the first read
	open   int                          // the number of elements of recent with a request
	idle   []*combinedRead
}

// recentRead describes a key that the loop has read recently.
type recentRead struct {
	hash    uint64
	request *combinedRead // the key's latest request, unless it has been closed or answered
	small   *command.Info // the command of the last combined read, if its reply was small
}

// combinedRead is a request on behalf of several readers. It implements peer.ReplyHandler.
type combinedRead struct {
	loop    *Loop
	hash    uint64
	queued  peer.CombinedRead
	read    readIdentity
	args    [][]byte // point into text
	text    []byte
	readers []reader
}

// readIdentity is what two reads must have in common, apart from their arguments.
type readIdentity struct {
	cmd   *command.Info
	epoch uint64
	db    int
	slot  uint16
	proto uint8
}

type reader struct {
	rt     *Router
	ticket uint64
}

func (rc *readCombiner) entry(hash uint64) *recentRead { return &rc.recent[hash%recentReadCount] }

// close keeps further reads from joining the request of e.
func (rc *readCombiner) close(e *recentRead) {
	if e.request != nil {
		e.request = nil
		rc.open--
	}
}

// combine sends a request as a combined read, and reports whether it did. Otherwise it closes the requests for the
// command's keys, and the caller must send it. r.Burst must not be set yet.
func (rt *Router) combine(r *wire.Request, a *access, v verdict, ticket uint64) bool {
	rc, to := &rt.loop.reads, topology.MemberNumber(a.path)
	if a.call || r.Cmd.Flags&(command.ReadOnly|command.Nondeterministic|command.NoScript) != command.ReadOnly {
		for i := 0; rc.open > 0 && i < len(a.keys); i++ {
			if hash := maphash.Bytes(keySeed, a.keys[i]); rc.entry(hash).hash == hash {
				rc.close(rc.entry(hash))
			}
		}
		return false
	}
	if rc.recent == nil {
		if !rt.loop.peers.CanCombine(to) {
			return false
		}
		rc.recent = new([recentReadCount]recentRead)
	}
	hash := maphash.Bytes(keySeed, a.keys[0])
	e := rc.entry(hash)
	switch {
	case e.hash != hash:
		if e.request == nil {
			*e = recentRead{hash: hash}
		}
		return false
	case !rt.mayCombine(r, a, v, e):
		rc.close(e)
		return false
	}
	read := readIdentity{r.Cmd, r.Epoch, r.DB, r.Slot, r.Proto}
	if c := e.request; c != nil && c.accepts(read, r.Args) {
		c.readers = append(c.readers, reader{rt, ticket})
		c.queued.SetReaders(uint16(len(c.readers)))
		rt.loop.stats.CombinedReads++
		return true
	}
	rc.close(e)
	return rt.loop.peers.CanCombine(to) && rt.openRead(e, read, r, to, ticket)
}

// mayCombine reports whether the client's read of the hot key e may share a request.
func (rt *Router) mayCombine(r *wire.Request, a *access, v verdict, e *recentRead) bool {
	switch w := &rt.wave; {
	case v != mayStart, w.combined < w.size && w.forwarded.mayContain(a.keys[0]):
		return false // The read must stay behind a command of the wave.
	case w.returnable, w.strict && !rt.alone():
		return false // The next commands are likely to be ordered, and each would have to wait for another wave.
	case w.combined > 0 && e.small != r.Cmd:
		return false // Flow control could not slow down a pipeline of large replies.
	case r.Client != engine.Client{}, rt.client.Tracks(), r.Limits != engine.Normal:
		return false
	case rt.env.Shards.Config().Notify&engine.NotifyMiss != 0:
		return false // Each miss must publish its own event.
	}
	size := 0
	for _, arg := range r.Args {
		size += len(arg) + 1
	}
	return size <= maxCombinedBytes
}

// openRead queues a request that later reads of the key e can join.
func (rt *Router) openRead(
	e *recentRead, read readIdentity, r *wire.Request, to topology.MemberNumber, ticket uint64,
) (sent bool) {
	l, rc := rt.loop, &rt.loop.reads
	if len(rc.idle) == 0 {
		rc.idle = append(rc.idle, &combinedRead{loop: l, text: make([]byte, 0, maxCombinedBytes)})
	}
	c := rc.idle[len(rc.idle)-1]
	r.Readers = 1
	if c.queued, sent = l.peers.ForwardCombined(to, r, c); !sent {
		r.Readers = 0
		return false
	}
	c.hash, c.read, c.args, c.text = e.hash, read, c.args[:0], c.text[:0]
	for _, arg := range r.Args[1:] {
		c.text = append(c.text, arg...)
		c.args = append(c.args, c.text[len(c.text)-len(arg):])
	}
	c.readers = append(c.readers, reader{rt, ticket})
	e.request, rc.open, rc.idle = c, rc.open+1, rc.idle[:len(rc.idle)-1]
	return true
}

// accepts reports whether a read can join the request.
func (c *combinedRead) accepts(read readIdentity, args [][]byte) bool {
	return c.queued.Joinable() && c.read == read && len(c.readers) < maxReaders &&
		slices.EqualFunc(c.args, args[1:], bytes.Equal)
}

// finish passes the outcome of the request to each of its readers, in order, and then recycles c.
func (c *combinedRead) finish(deliver func(*forwardedCommand, uint64)) {
	rc := &c.loop.reads
	if e := rc.entry(c.hash); e.request == c {
		rc.close(e)
	}
	for _, r := range c.readers {
		deliver((*forwardedCommand)(r.rt), r.ticket)
	}
	clear(c.readers)
	c.readers, c.queued = c.readers[:0], peer.CombinedRead{}
	if len(rc.idle) < maxIdleReads {
		rc.idle = append(rc.idle, c)
	}
}

// Replied implements peer.ReplyHandler.
func (c *combinedRead) Replied(_ uint64, out []byte) {
	small := len(out) <= maxSmallReply
	if e := c.loop.reads.entry(c.hash); e.hash == c.hash {
		e.small = nil
		if small {
			e.small = c.read.cmd
		}
	}
	c.finish(func(to *forwardedCommand, ticket uint64) {
		if small || to.poster.Closed() || (*Router)(to).admitSagaReply(len(out)) {
			to.Replied(ticket, out)
		}
	})
}

// Refused implements peer.ReplyHandler. Each reader retries by itself.
func (c *combinedRead) Refused(_ uint64, request []byte) {
	c.finish(func(to *forwardedCommand, ticket uint64) { to.Refused(ticket, request) })
}

// Deferred implements peer.ReplyHandler. A correct peer does not defer a request without a wire.Burst.
func (c *combinedRead) Deferred(_ uint64, request []byte) { c.Refused(0, request) }

// Unknown implements peer.ReplyHandler. The connection does not know who the readers are, so it has not checked whether
// one of them has sent a write that a repeated read must not observe.
func (c *combinedRead) Unknown(_ uint64, request []byte, fence *peer.Fence) {
	c.finish(func(to *forwardedCommand, ticket uint64) {
		if (*Router)(to).mayWriteAfter(ticket) {
			to.Unknown(ticket, nil, fence)
		} else {
			to.Unknown(ticket, request, fence)
		}
	})
}

// mayWriteAfter reports whether a running command with a later ticket may write.
func (rt *Router) mayWriteAfter(ticket uint64) bool {
	for later := ticket + 1; later < rt.replies.NextTicket(); later++ {
		if p := rt.replies.Find(later); p != nil && p.Running && !p.ReadOnly {
			return true
		}
	}
	return false
}
