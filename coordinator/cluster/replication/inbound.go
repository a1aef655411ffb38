package replication

import (
	"cmp"
	"encoding/binary"
	"errors"
	"iter"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/coordinator/cluster/replication/primary"
	"github.com/troupedb/troupe/coordinator/cluster/replication/replica"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
	"github.com/troupedb/troupe/shard/storage/mirror"
)

const (
	// maxUncommitted is how many bytes of frames may wait for their commit. The link cannot be paused at that point,
	// because it must deliver the commit position, so it is closed instead.
	maxUncommitted = 1 << 30
	// readInterest is how long after its last read a replica asks to hear of each commit at once.
	readInterest = 10 * time.Second
)

var errUncommitted = errors.New("primary has sent too many uncommitted records")

// inboundLink is the replica's side of a connection from a primary. Its fields other than sock and awaitedEpoch are
// guarded by the replica's mutex.
type inboundLink struct {
	replica      *localReplica
	sock         LinkWriter
	awaitedEpoch atomic.Uint64 // the epoch that a waiting requestAwaitTopology names, or 0
	received     uint64        // total bytes received
	partialBytes int           // bytes received so far of an incomplete frame
	paused       FlowControl   // not nil while reading is paused
	ackBuf       []byte
	// uncommittedLimit is maxUncommitted, except in tests.
	uncommittedLimit int
	// deferred is the acknowledgement that waits for a sync of the journal, if awaitingSync is set. synced is l.onSync.
	deferred     progress
	awaitingSync bool
	synced       func()

	wasRead     bool          // a read has arrived since the last acknowledgement
	readsUntil  time.Duration // by Clock.Elapsed; see readInterest
	servesReads bool          // as in the last acknowledgement
}

// progress is the content of an acknowledgement: the number of bytes received, and the stored position.
type progress struct{ received, position uint64 }

func newInboundLink(sock LinkWriter) *inboundLink {
	l := &inboundLink{sock: sock, uncommittedLimit: maxUncommitted}
	l.synced = l.onSync
	return l
}

// OnData implements LinkReader. It writes the complete frames to the journal, acknowledges them, and then applies
// whatever is ready. A replica that cannot write closes its link.
func (l *inboundLink) OnData(flow FlowControl, in []byte) (used int, err error) {
	r := l.replica
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.link != l || r.closed || r.log.Ended() {
		return 0, errClosed
	}
	uncommitted := r.log.UncommittedBytes()
	for b := range splitFrames(in) {
		used += lengthBytes + len(b)
		if err = r.receive(b); err != nil {
			break
		}
	}
	if err = cmp.Or(r.write(), err); err != nil {
		r.disconnect()
		r.applyInline()
		return 0, err
	}
	r.notifyLinkActivity()
	l.received += uint64(len(in) - l.partialBytes)
	l.partialBytes = len(in) - used
	if err = l.acknowledge(); min(uncommitted, r.log.UncommittedBytes()) > l.uncommittedLimit {
		err = errUncommitted
	}
	r.applyInline()
	if r.isBehind() {
		flow.Pause()
		l.paused = flow
	}
	return used, err
}

// receive passes a frame to the replica's state machine. The caller must hold r.mu, and call write afterwards.
func (r *localReplica) receive(frame []byte) error {
	if len(frame) == 0 {
		return errFrame
	}
	if err := r.record(frame); err != nil {
		return err
	}
	switch records, isRecords := mirror.ParseRecords(frame); {
	case isRecords:
		r.log.ReceiveRecords(r.buffers.clone(records.Data), records.End)
		r.log.Commit(records.Committed)
	case frame[0] < firstLinkFrame:
		r.log.Receive(replica.Frame, r.buffers.clone(frame))
	case frame[0] == frameCommit && len(frame) == commitBytes:
		r.log.Commit(binary.LittleEndian.Uint64(frame[1:]))
	case frame[0] == frameReset:
		r.log.Reset()
		r.resets++
	case frame[0] == frameRequest:
		request, err := troupev1.DecodeReplicaRequest(frame[1:])
		if err != nil {
			return err
		}
		if encoded := r.buffers.clone(frame[1:]); waitsForCommit(request.GetKind()) {
			r.log.Receive(replica.Request, encoded)
		} else {
			r.log.ReceiveUrgent(encoded)
		}
	default:
		return errFrame
	}
	return nil
}

// splitFrames iterates over the complete frames at the start of in, without their length prefixes.
func splitFrames(in []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for len(in) >= lengthBytes {
			size := lengthBytes + int(binary.LittleEndian.Uint32(in))
			if size > len(in) || !yield(in[lengthBytes:size:size]) {
				return
			}
			in = in[size:]
		}
	}
}

// acknowledge acknowledges everything received so far. If the fsync policy requires a sync first, it does so after that
// sync, so that the event loop does not wait for the disk. The caller must hold the replica's mutex.
func (l *inboundLink) acknowledge() error {
	if l.awaitingSync {
		return l.grantDuringSync()
	}
	r := l.replica
	// The journal has whatever the replica acknowledges (storage.md, invariant 8).
	if invariants.Enabled && len(r.batch) > 0 {
		panic("replication: frames are acknowledged before they are in the journal")
	}
	p := progress{l.received, r.log.Stored()}
	if journal := r.mgr.opts.Journal; journal != nil && !journal.Stored(r.offset, l.synced) {
		l.deferred, l.awaitingSync = p, true
		return l.grantDuringSync()
	}
	return l.sendAck(p, 0)
}

// grantDuringSync grants a lease if the deferred acknowledgement may come too late for that. The caller must hold the
// replica's mutex.
func (l *inboundLink) grantDuringSync() error {
	if l.replica.mgr.diskDelay() < readLease/8 {
		return nil
	}
	return l.sendAck(progress{received: l.received}, ackLeaseOnly)
}

// onSync sends the deferred acknowledgement, and acknowledges what has arrived since.
func (l *inboundLink) onSync() {
	r := l.replica
	r.mu.Lock()
	defer r.mu.Unlock()
	l.awaitingSync = false
	if r.link != l || r.closed {
		return
	}
	if l.sendAck(l.deferred, 0) != nil || l.received > l.deferred.received && l.acknowledge() != nil {
		l.sock.Disconnect()
	}
}

// sendAck sends an acknowledgement unless the log is sealed. That grants a lease. The caller must hold the replica's
// mutex.
func (l *inboundLink) sendAck(p progress, flags ackFlags) error {
	r := l.replica
	if _, ok := r.log.Acknowledge(); !ok {
		return nil
	}
	now := r.mgr.opts.Clock.Elapsed()
	r.lastGrant.Store(int64(now))
	if l.wasRead {
		l.wasRead, l.readsUntil = false, now+readInterest
	}
	if l.servesReads = now < l.readsUntil; l.servesReads {
		flags |= ackServesReads
	}
	if r.mgr.servesClients.Load() {
		flags |= ackBusy
	}
	if r.log.ReadyBytes() > laggingBytes {
		flags |= ackLagging
	}
	b := binary.LittleEndian.AppendUint32(l.ackBuf[:0], ackBytes-lengthBytes)
	b = binary.LittleEndian.AppendUint64(append(b, frameAck), p.received)
	l.ackBuf = append(binary.LittleEndian.AppendUint64(b, p.position), byte(flags))
	_, err := l.sock.Write(l.ackBuf)
	return err
}

// admitRead reports whether the replica is current enough to serve a read. It is not if it has unapplied records and
// the primary may take until its next heartbeat to say that they are committed. The caller must hold the replica's
// mutex.
func (l *inboundLink) admitRead() bool {
	l.wasRead = true
	return !l.replica.parked && (l.servesReads || l.replica.log.UncommittedBytes() == 0)
}

// respond sends a frameResponse. If the write fails, it closes the link, but the replica stays usable.
func (l *inboundLink) respond(body []byte) {
	out := binary.LittleEndian.AppendUint32(nil, uint32(len(body)+1))
	if _, err := l.sock.Write(append(append(out, frameResponse), body...)); err != nil {
		l.sock.Disconnect()
	}
}

// resume continues reading if the link is paused. The caller must hold the replica's mutex.
func (l *inboundLink) resume() {
	if flow := l.paused; flow != nil {
		l.paused = nil
		flow.Post(flow.Resume)
	}
}

// OnClose implements LinkReader. The replica keeps its data.
func (l *inboundLink) OnClose(error) {
	r := l.replica
	l.sock.Disconnect()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mgr.incoming.release(l)
	if r.link != l {
		return
	}
	if err := r.failure.Load(); err != nil && !errors.Is(*err, primary.ErrFull) {
		r.mgr.opts.Logger.Error("local replica is unusable and needs a full sync",
			"primary", r.mgr.opts.Topology.Load().NameOf(r.primary.Member), "error", *err)
	}
	r.disconnectedAt.Store(new(time.Now()))
	r.notifyLinkActivity()
}
