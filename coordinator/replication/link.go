package replication

import (
	"context"
	"encoding/binary"
	"errors"
	"math"
	"net"
	"sync"

	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/standby"
)

// On a link a frame follows its length (4 bytes, little endian). The owner of the log sends frames of standby, and
// frameAsk, the partner answers with the others here.
const (
	lengthBytes = 4
	// frameAsk asks what the partner has, once it has carried out all frames before.
	frameGetInventory = 64 + iota
	// frameAck: how many bytes have come, the position up to which the log has (8 bytes each).
	frameAck
	// frameHas answers frameAsk, see shards.
	frameResponse
	// frameWhere asks up to which position the partner has the log from an earlier link; 0: it has nothing of that. The answer is a
	// frameHas. It goes on from there, unless frameAnew follows: then it forgets what it has.
	frameGetPosition
	frameReset
	// frameRecall may come before frameWhere: the partner is back from a rest, and reads the copy that its disk has.
	frameReload
	// frameTail and frameInherit have a takeover.Share, and so has the frameHas that answers each.
	frameTail
	frameMerge
	// frameRoom asks for how many more bytes the partner has room; the frameHas that answers has 8. frameFree makes it free the copy.
	frameGetHeadroom
	frameFree
	// frameFollowed asks for the epoch of the last directory that the partner has followed (keeper.settled): 8 bytes too.
	frameGetEpoch
	// frameHanded is in the files of a copy only: this node has taken the shard whose number follows (4 bytes), as it is there.
	frameSwitchedOver
	// frameUnsaved asks how many shards of the copy are still to be written to the partner's disk: 8 bytes. With 0 the files were synced, unless appendfsync is no.
	frameGetUnsaved

	ackBytes = lengthBytes + 1 + 16
	// handedBytes is the length of a frameHanded.
	switchedOverBytes = 1 + 4
	// maxAnswer bounds frames from the partner.
	maxResponse = 2 * maxTail
)

const (
	// maxUnsent is how many bytes may wait for a partner's socket. With more it is too slow to be one.
	maxUnsent = 256 << 20
	// softUnsent is from how many bytes on copies of shards wait, so that records need not.
	fullSyncUnsentLimit = 1 << 20
	// joinBelow is up to how many bytes a frame's head and body are joined for the sake of one write.
	maxCoalescedFrame = 64 << 10
)

var (
	errSlow         = errors.New("the partner is too slow")
	errUnresponsive = errors.New("the partner does not answer")
	errClosed       = errors.New("the link was closed")
	errFrame        = errors.New("the partner has sent a malformed frame")
)

// link is the owner's side of a connection to a partner.
type replicaLink struct {
	sock      eventloop.SocketWriter
	log       *changelog.Reader
	requestMu sync.Mutex // held from a question until its answer

	mu        sync.Mutex
	cond      sync.Cond // less waits to be sent, or the link is over
	err       error     // why it is over, nil: it is not
	done      chan struct{}
	responses chan []byte // answers to frameAsk

	queue  [][]byte // frames, or parts of them, for the writer
	unsent int      // bytes of those, and of what it is writing
	buf    []byte   // memory for small frames

	sent          uint64        // bytes of all frames
	received      uint64        // of those, as the partner says
	silentTicks   int           // ticks since received has grown
	slowestAck    int           // the longest silence lately that an answer has ended
	decayIn       int           // ticks until that counts less
	position      uint64        // up to which the partner has the log
	synchronous   bool          // what is safe depends on the partner
	catchUpTarget uint64        // position that it must have before it counts as in sync
	caughtUp      chan struct{} // closed once it has that
	unresponsive  chan struct{} // has an element if it has been silent for too long

}

// newLink returns a link to a partner, which gets nothing yet, see start.
func newLink(sock net.Conn) *replicaLink {
	l := &replicaLink{sock: eventloop.NewSocketWriter(sock), done: make(chan struct{}), responses: make(chan []byte, 1), caughtUp: make(chan struct{}), unresponsive: make(chan struct{}, 1)}
	l.cond.L = &l.mu
	return l
}

// ended implements taker.
func (l *replicaLink) onClose(reason error) { l.fail(reason) }

// fail ends the link.
func (l *replicaLink) fail(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failLocked(err)
}

// failed is fail for those who hold the mutex.
func (l *replicaLink) failLocked(err error) {
	if l.err != nil {
		return
	}
	l.err, l.queue = err, nil
	close(l.done)
	l.sock.Disconnect()
	l.cond.Broadcast()
}

// records gets the log's records. It is a changelog reader's, so event loops call it.
func (l *replicaLink) onRecords(r *changelog.Reader, records []byte, end uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.synchronous {
		r.Commit(end)
	}
	var head [lengthBytes + standby.MaxHeaderSize]byte
	l.send(standby.AppendRecordsHeader(head[:lengthBytes], end), records, false)
}

// send sends a frame, whose head has room for the length. own tells that nobody changes body any more. The caller holds
// the mutex.
func (l *replicaLink) send(head, body []byte, owned bool) {
	size := len(head) + len(body)
	switch {
	case l.err != nil:
		return
	case l.unsent > maxUnsent:
		l.failLocked(errSlow)
		return
	}
	binary.LittleEndian.PutUint32(head, uint32(size-lengthBytes))
	l.sent += uint64(size)
	if size <= maxCoalescedFrame {
		l.buf = append(append(l.buf[:0], head...), body...)
		l.write(l.buf, false)
		return
	}
	l.write(head, false)
	l.write(body, owned)
}

// write gives bytes to the socket, as far as it takes them at once, and the rest to the writer.
func (l *replicaLink) write(b []byte, owned bool) {
	if l.unsent == 0 {
		n, err := l.sock.TryWrite(b)
		if err != nil {
			l.failLocked(err)
		}
		b = b[n:]
	}
	if len(b) == 0 || l.err != nil {
		return
	}
	if !owned {
		b = bulk.Append(nil, b)
	}
	if l.unsent += len(b); len(l.queue) == 0 {
		l.cond.Broadcast() // also the writer waits for it
	}
	l.queue = append(l.queue, b)
}

// Send implements standby.Link.
func (l *replicaLink) Send(frame []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.err == nil && l.unsent > fullSyncUnsentLimit {
		l.cond.Wait()
	}
	l.send(make([]byte, lengthBytes), frame, false)
	return l.err
}

// Add implements standby.Link.
func (l *replicaLink) Enqueue(frame []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.send(make([]byte, lengthBytes), frame, true)
}

// writer writes what the socket has not taken at once, until the link is over.
func (l *replicaLink) writeLoop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		for l.err == nil && len(l.queue) == 0 {
			l.cond.Wait()
		}
		if l.err != nil {
			return
		}
		buffers := net.Buffers(l.queue)
		l.queue = nil
		l.mu.Unlock()
		n, err := buffers.WriteTo(l.sock)
		l.mu.Lock()
		if l.unsent -= int(n); err != nil {
			l.failLocked(err)
		}
		l.cond.Broadcast()
	}
}

// take implements taker: it takes the partner's answers.
func (l *replicaLink) onData(_ *eventloop.Conn, b []byte) (used int, err error) {
	position := uint64(0)
	for len(b)-used >= lengthBytes {
		size := int(binary.LittleEndian.Uint32(b[used:]))
		if size == 0 || size > maxResponse {
			return 0, errFrame
		}
		if len(b)-used < lengthBytes+size {
			break
		}
		body := b[used+lengthBytes : used+lengthBytes+size]
		used += lengthBytes + size
		switch {
		case body[0] == frameAck && len(body) == ackBytes-lengthBytes:
			position = l.onAck(binary.LittleEndian.Uint64(body[1:]), binary.LittleEndian.Uint64(body[9:]))
		case body[0] == frameResponse:
			select {
			case l.responses <- append([]byte(nil), body[1:]...):
			default:
				return 0, errFrame // nobody has asked
			}
		default:
			return 0, errFrame
		}
	}
	if position > 0 {
		l.log.Commit(position)
	}
	return used, nil
}

// acked notes how far the partner is, and returns up to where it makes the log safe.
func (l *replicaLink) onAck(received, position uint64) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if received > l.received {
		if l.silentTicks > l.slowestAck {
			l.slowestAck, l.decayIn = l.silentTicks, slowAckHalfLife
		}
		l.received, l.silentTicks = received, 0
	}
	if l.position = max(l.position, position); !l.synchronous {
		return 0
	}
	l.checkCaughtUp()
	return l.position
}

// silent counts a tick, and tells follow if the partner has been silent for too long. suspected: gossip suspects that it is
// down, or its machine acknowledges no packets.
func (l *replicaLink) checkLiveness(suspected bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.decayIn--; l.decayIn <= 0 {
		l.slowestAck, l.decayIn = l.slowestAck/2, slowAckHalfLife
	}
	if l.received == l.sent || !l.synchronous {
		l.silentTicks = 0
		return
	}
	limit := maxTimeoutTicks
	if suspected {
		limit = min(max(suspectedTimeoutTicks, 3*l.slowestAck), maxTimeoutTicks)
	}
	if l.silentTicks++; l.silentTicks > limit {
		l.silentTicks, l.slowestAck, l.decayIn = 0, limit, slowAckHalfLife // if it answers after all it is given more time
		select {
		case l.unresponsive <- struct{}{}:
		default: // nobody has listened since the last time, as Send waits for the partner
			l.failLocked(errUnresponsive)
		}
	}
}

// How many ticks a partner may be silent while it has something to acknowledge: maxSilence if it is suspected to be down,
// but three times as long as it has needed lately, as on a busy machine; maxBusySilence at most, and if it is not suspected. Bytes
// count, not records: a large value takes long. Ticks count, not time: this node may have stood still itself.
const (
	suspectedTimeoutTicks = 3
	maxTimeoutTicks       = 15
	// slowFor is after how many ticks a slow answer counts half.
	slowAckHalfLife = 300
)

// paid is in the place of link.owed once the partner has had that.
const targetReached = math.MaxUint64

// pay tells gate when the partner has what it must. The caller holds the mutex.
func (l *replicaLink) checkCaughtUp() {
	if l.position >= l.catchUpTarget && l.catchUpTarget != targetReached {
		l.catchUpTarget = targetReached
		close(l.caughtUp)
	}
}

// gate makes the log safe only as far as the partner has it, and returns once it has all that was ever safe.
func (l *replicaLink) makeSynchronous(log *changelog.Log) error {
	l.log.SetRemote(true)
	log.Barrier(func(position uint64) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.synchronous, l.catchUpTarget = true, position
		l.checkCaughtUp()
	})
	select {
	case <-l.caughtUp:
		return nil
	case <-l.unresponsive:
		return errUnresponsive
	case <-l.done:
		return l.cause()
	}
}

// release ends what gate has begun. The partner goes on to get the log.
func (l *replicaLink) makeAsynchronous(log *changelog.Log) {
	l.log.SetRemote(false)
	log.Barrier(func(position uint64) {
		l.mu.Lock()
		l.synchronous, l.catchUpTarget, l.caughtUp = false, 0, make(chan struct{})
		l.mu.Unlock()
		l.log.Commit(position)
	})
	select {
	case <-l.unresponsive:
	default:
	}
}

// gating tells whether output waits for the partner.
func (l *replicaLink) isSynchronous() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.synchronous
}

// has returns up to where the partner has the log.
func (l *replicaLink) ackedPosition() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.position
}

// acknowledged returns how many bytes the partner has got, and whether more were sent.
func (l *replicaLink) ackedBytes() (received uint64, outstanding bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.received, l.received < l.sent
}

// why returns why the link is over, nil: it is not.
func (l *replicaLink) cause() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// askNumber is ask for an answer of 8 bytes.
func (l *replicaLink) requestUint64(ctx context.Context, frame byte) (uint64, error) {
	b, err := l.request(ctx, frame)
	switch {
	case err != nil:
		return 0, err
	case len(b) != 8:
		return 0, errFrame
	}
	return binary.LittleEndian.Uint64(b), nil
}

// ask sends a frame and returns the answer. If ctx ends first, or a partner that output waits for is silent, the link is of no use any more.
func (l *replicaLink) request(ctx context.Context, frame ...byte) ([]byte, error) {
	l.requestMu.Lock()
	defer l.requestMu.Unlock()
	l.Enqueue(frame)
	select {
	case b := <-l.responses:
		return b, nil
	case <-ctx.Done():
		l.fail(context.Cause(ctx))
		return nil, context.Cause(ctx)
	case <-l.unresponsive:
		l.fail(errUnresponsive)
		return nil, errUnresponsive
	case <-l.done:
		return nil, l.cause()
	}
}
