package replication

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"sync"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/syncutil"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/replication/primary"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/mirror"
)

// Each frame on a link is preceded by its length as a 4-byte little-endian integer. The primary sends the frames of
// package mirror, which carry the log and the snapshots, as well as frameCommit, frameReset and frameRequest. The
// replica sends frameAck and frameResponse.
const (
	lengthBytes = 4
	// firstLinkFrame is the lowest kind of frame that does not belong to package mirror.
	firstLinkFrame = 64
)

const (
	// frameCommit carries the commit position, as 8 bytes. It also serves as a heartbeat, whose acknowledgement renews
	// the read lease.
	frameCommit = firstLinkFrame + iota
	// frameReset makes the replica start over with no data.
	frameReset
	// frameAck carries the number of bytes received and the replica's log position, as 8 bytes each, and one byte of
	// ackFlags.
	frameAck
	// frameRequest carries a troupev1.ReplicaRequest, and frameResponse carries a troupev1.ReplicaResponse.
	frameRequest
	frameResponse

	ackBytes = lengthBytes + 1 + 2*8 + 1
	// commitBytes is the length of a frameCommit.
	commitBytes = 1 + 8
	// maxResponse is the maximum size of a frame from the replica. The longest is an inventory of all possible shards.
	maxResponse = 1 << 20
)

const (
	// maxUnsent is how many bytes may be queued for a replica's socket. A replica that falls further behind is
	// disconnected.
	maxUnsent = 256 << 20
	// fullSyncUnsentLimit is the queue size above which a full sync pauses, so that log records do not queue behind
	// snapshot data.
	fullSyncUnsentLimit = 1 << 20
	// maxCoalescedBytes is how many bytes of frames are copied into one buffer to save writes.
	maxCoalescedBytes = 64 << 10
)

// ackFlags describes the replica in an acknowledgement.
type ackFlags byte

const (
	// ackServesReads means that the replica serves reads, and therefore wants to hear of each commit at once.
	ackServesReads ackFlags = 1 << iota
	// ackBusy means that the replica's node serves clients, so a full sync should leave it time for them.
	ackBusy
	// ackLeaseOnly means that the replica waits for its disk. The acknowledgement grants a lease, and nothing else.
	ackLeaseOnly
	// ackLagging means that the replica has more than laggingBytes to apply, so a full sync should slow down.
	ackLagging
)

var (
	errSlow   = errors.New("replica is too slow")
	errClosed = errors.New("replication link closed")
	errFrame  = errors.New("malformed frame on replication link")
)

// replicaLink is the primary's side of a connection to a replica.
type replicaLink struct {
	sock      LinkWriter
	log       *changelog.Reader
	requestMu syncutil.LongMutex // held from sending a request until its response arrives

	mu        sync.Mutex
	cond      sync.Cond // signaled when the queue changes or the link fails
	err       error     // why the link failed; nil while it is up
	done      chan struct{}
	responses chan []byte // bodies of frameResponse frames

	queue  [][]byte // frames, or parts of frames, queued for writeLoop
	copies [][]byte // the elements of queue that are in pooled memory, which writeLoop recycles
	unsent int      // bytes queued or being written
	buf    []byte   // small frames that flush has yet to write
	filter changelog.Filter

	sent          uint64        // total bytes sent
	received      uint64        // bytes that the replica has acknowledged
	silentTicks   int           // ticks since the last acknowledgement of new bytes
	slowestAck    int           // longest recent wait for an acknowledgement, in ticks
	decayIn       int           // ticks until slowestAck is halved
	position      uint64        // log position that the replica has acknowledged
	synchronous   bool          // the commit position waits for this replica
	catchUpTarget uint64        // position that the replica must reach to count as in sync
	caughtUp      chan struct{} // closed when the replica reaches catchUpTarget
	replicaBusy   bool          // the last acknowledgement had ackBusy
	replicaLags   bool          // the last acknowledgement had ackLagging

	renewal leaseRenewal
	commits commitAnnouncer
}

// newLink returns a link to the replica on a member. No records are sent until stream is called. committed returns the
// commit position to announce.
func newLink(sock LinkWriter, member topology.MemberNumber, c *clock.Clock, committed func() uint64) *replicaLink {
	l := &replicaLink{
		sock: sock, done: make(chan struct{}), responses: make(chan []byte, 1),
		filter:   changelog.Filter{Member: member},
		caughtUp: make(chan struct{}), renewal: leaseRenewal{clock: c},
		commits: commitAnnouncer{position: committed, wanted: make(chan struct{}, 1)},
	}
	l.cond.L = &l.mu
	return l
}

// OnClose implements LinkReader.
func (l *replicaLink) OnClose(reason error) { l.fail(cmp.Or(reason, errClosed)) }

// fail closes the link with the given error. Only the first error is kept.
func (l *replicaLink) fail(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failLocked(err)
}

// failLocked closes the link with the given error, unless it has already failed. The caller must hold l.mu.
func (l *replicaLink) failLocked(err error) {
	if l.err != nil {
		return
	}
	l.err, l.queue, l.copies = err, nil, nil
	close(l.done)
	l.sock.Disconnect()
	l.cond.Broadcast()
}

// onRecords is the callback of the link's log reader. It runs on event loops, so it must not block.
func (l *replicaLink) onRecords(r *changelog.Reader, records []byte, end uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.synchronous {
		r.Commit(end)
	}
	l.sendRecords(records, end, false)
}

// sendRecords sends those of the records that pass the filter, along with the commit position. The records end at
// position end. Each run of them is a frame that names its own position, and the last frame ends at end even if it has
// to be empty, so the replica acknowledges the omitted records too. See send for owned. The caller must hold l.mu.
func (l *replicaLink) sendRecords(records []byte, end uint64, owned bool) {
	start, last := end-uint64(len(records)), -1
	for from, to := range l.filter.Runs(records) {
		l.bufferRun(records[from:to], start+uint64(to), owned)
		last = to
	}
	if last < len(records) {
		l.bufferRun(nil, end, owned)
	}
	l.flush()
	l.commits.wakeIfWanted()
}

func (l *replicaLink) bufferRun(records []byte, end uint64, owned bool) {
	var head [lengthBytes + mirror.MaxHeaderSize]byte
	l.commits.sent = end
	l.buffer(mirror.AppendRecordsHeader(head[:lengthBytes], end, l.commits.announce()), records, owned)
}

// send sends a frame. head must start with space for the length prefix. owned means that body will not be modified, so
// it can be queued without copying. The caller must hold l.mu.
func (l *replicaLink) send(head, body []byte, owned bool) {
	l.buffer(head, body, owned)
	l.flush()
}

// buffer is like send, but may leave the frame in l.buf until the next flush.
func (l *replicaLink) buffer(head, body []byte, owned bool) {
	size := len(head) + len(body)
	switch {
	case l.err != nil:
		return
	case l.unsent > maxUnsent:
		l.failLocked(errSlow)
		return
	}
	binary.LittleEndian.PutUint32(head, uint32(size-lengthBytes))
	l.renewal.beforeSend(l.sent)
	l.sent += uint64(size)
	l.buf = append(l.buf, head...)
	if len(l.buf)+len(body) <= maxCoalescedBytes {
		l.buf = append(l.buf, body...)
		return
	}
	l.flush()
	l.write(body, owned)
}

// flush writes the buffered frames. The caller must hold l.mu.
func (l *replicaLink) flush() {
	if len(l.buf) > 0 {
		l.write(l.buf, false)
		l.buf = l.buf[:0]
	}
}

// write writes as much of b as the socket accepts without blocking, and queues the rest for writeLoop.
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
		b = bulk.AppendPooled(nil, b)
		l.copies = append(l.copies, b)
	}
	l.unsent += len(b)
	if len(l.queue) == 0 {
		l.cond.Broadcast() // wakes writeLoop
	}
	l.queue = append(l.queue, b)
}

// Send implements mirror.Link.
func (l *replicaLink) Send(frame []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.awaitShortQueue()
	l.send(make([]byte, lengthBytes), frame, false)
	return l.err
}

// awaitShortQueue waits until the link has failed or is within fullSyncUnsentLimit. The caller must hold l.mu.
func (l *replicaLink) awaitShortQueue() {
	for l.err == nil && l.unsent > fullSyncUnsentLimit {
		l.cond.Wait()
	}
}

// Enqueue implements mirror.Link.
func (l *replicaLink) Enqueue(frame []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.send(make([]byte, lengthBytes), frame, true)
}

// writeLoop writes queued data to the socket until the link fails.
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
		buffers, copies := net.Buffers(l.queue), l.copies
		l.queue, l.copies = nil, nil
		l.mu.Unlock()
		n, err := buffers.WriteTo(l.sock)
		for _, b := range copies {
			bulk.Put(b)
		}
		l.mu.Lock()
		l.unsent -= int(n)
		if err != nil {
			l.failLocked(err)
		}
		l.cond.Broadcast()
	}
}

// OnData implements LinkReader. It handles the replica's acknowledgements and responses.
func (l *replicaLink) OnData(_ FlowControl, b []byte) (used int, err error) {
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
			received, stored := binary.LittleEndian.Uint64(body[1:]), binary.LittleEndian.Uint64(body[9:])
			position = l.onAck(received, stored, ackFlags(body[17]))
		case body[0] == frameResponse:
			select {
			case l.responses <- append([]byte(nil), body[1:]...):
			default:
				return 0, errFrame // unsolicited response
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

// onAck records an acknowledgement. It returns the position that may now be committed, or 0 if the link is
// asynchronous.
func (l *replicaLink) onAck(received, position uint64, flags ackFlags) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.commits.servesReads, l.replicaBusy = flags&ackServesReads != 0, flags&ackBusy != 0
	l.replicaLags = flags&ackLagging != 0
	l.commits.wakeIfWanted()
	l.renewLease(received)
	if received > l.received && flags&ackLeaseOnly == 0 {
		if l.silentTicks > l.slowestAck {
			l.slowestAck, l.decayIn = l.silentTicks, slowAckHalfLife
		}
		l.received, l.silentTicks = received, 0
	}
	l.position = max(l.position, position)
	if !l.synchronous {
		return 0
	}
	l.checkCaughtUp()
	return l.position
}

// checkLiveness is called on every tick, and reports whether commits have waited too long for the replica. suspected is
// true if gossip suspects the replica or its machine is not acknowledging packets.
//
// The limit is normally primary.MaxSilentTicks. If the replica is suspected, it drops to primary.SuspectedSilentTicks.
// To allow for busy machines, it is then extended to three times the slowest recent acknowledgement. Progress is
// measured in bytes, not records, because a large value takes a long time to send.
//
// diskTicks is how long the primary's own disk delays commits. A replica that is not suspected may take twice as long,
// because disks that are slow everywhere must not cost any replicas.
func (l *replicaLink) checkLiveness(suspected bool, diskTicks int) (unresponsive bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.decayIn--; l.decayIn <= 0 {
		l.slowestAck, l.decayIn = l.slowestAck/2, slowAckHalfLife
	}
	if l.received == l.sent || !l.synchronous {
		l.silentTicks = 0
		return false
	}
	limit := primary.MaxSilentTicks + 2*diskTicks
	if suspected {
		limit = min(max(primary.SuspectedSilentTicks, 3*l.slowestAck), primary.MaxSilentTicks)
	}
	l.silentTicks++
	if l.silentTicks <= limit {
		return false
	}
	// Raise the timeout, in case the replica is merely slow and recovers.
	l.silentTicks, l.slowestAck, l.decayIn = 0, limit, slowAckHalfLife
	return true
}

// slowAckHalfLife is the number of ticks after which the slowest recent acknowledgement is halved.
const slowAckHalfLife = 300

// targetReached is stored in replicaLink.catchUpTarget once the replica has reached the target.
const targetReached = math.MaxUint64

// checkCaughtUp unblocks makeSynchronous once the replica has reached catchUpTarget. The caller must hold l.mu.
func (l *replicaLink) checkCaughtUp() {
	if l.position >= l.catchUpTarget && l.catchUpTarget != targetReached {
		l.catchUpTarget = targetReached
		close(l.caughtUp)
	}
}

// makeSynchronous makes the log's commit position wait for this replica. It returns once the replica holds everything
// that may already have been committed.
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
	case <-l.done:
		return l.cause()
	}
}

// makeAsynchronous undoes makeSynchronous. The replica continues to receive the log.
func (l *replicaLink) makeAsynchronous(log *changelog.Log) {
	l.log.SetRemote(false)
	log.Barrier(func(position uint64) {
		l.mu.Lock()
		l.synchronous, l.catchUpTarget, l.caughtUp = false, 0, make(chan struct{})
		l.mu.Unlock()
		l.log.Commit(position)
	})
}

// assertSynchronous checks, if the build has the invariants tag, that commits wait for the replica. They must do so
// from before it is proposed for the in-sync set until it has been removed (replication.md, invariant I2).
func (l *replicaLink) assertSynchronous() {
	if !invariants.Enabled {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.synchronous {
		panic("replication: I2: commits do not wait for a replica that may be in the in-sync set")
	}
}

// assertCarries checks, if the build has the invariants tag, that the link carries all shards in the replica's
// inventory (replication.md, invariant I7).
func (l *replicaLink) assertCarries(inventory map[uint32]uint64) {
	if !invariants.Enabled {
		return
	}
	l.withFilter(func(f *changelog.Filter) {
		for n := range inventory { // iteration order does not matter
			if !f.Selects(int(n)) && !slices.Contains(f.Unselected(), int(n)) {
				panic(fmt.Sprintf("replication: I7: the link omits shard %d, which its replica holds", n))
			}
		}
	})
}

// withFilter calls f with the link's filter, while no records are being sent.
func (l *replicaLink) withFilter(f func(*changelog.Filter)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f(&l.filter)
}

// isReplicaBusy reports whether the replica's node serves clients.
func (l *replicaLink) isReplicaBusy() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.replicaBusy
}

// ackedPosition returns the log position that the replica has acknowledged.
func (l *replicaLink) ackedPosition() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.position
}

// ackedBytes returns the number of bytes that the replica has acknowledged, and whether more are outstanding.
func (l *replicaLink) ackedBytes() (received uint64, outstanding bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.received, l.received < l.sent
}

// cause returns the error that closed the link, or nil if it is still up.
func (l *replicaLink) cause() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}
