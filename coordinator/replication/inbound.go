package replication

import (
	"encoding/binary"
	"errors"
	"iter"
	"time"

	"github.com/troupedb/troupe/coordinator/replication/replica"
	"github.com/troupedb/troupe/shard/storage/standby"
)

// inboundLink is the replica's side of a connection from a primary. Its fields other than sock are guarded by the
// replica's mutex.
type inboundLink struct {
	replica      *localReplica
	sock         LinkWriter
	received     uint64      // total bytes received
	partialBytes int         // bytes received so far of an incomplete frame
	paused       FlowControl // not nil while reading is paused
	ackBuf       []byte
}

// OnData implements LinkReader. It writes the complete frames to disk, acknowledges them, and then applies whatever is
// ready.
func (l *inboundLink) OnData(flow FlowControl, in []byte) (used int, err error) {
	r := l.replica
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.link != l || r.closed || r.frozen || r.log.Ended() {
		return 0, errClosed
	}
	durable, reset := false, false
	for b := range splitFrames(in) {
		used += lengthBytes + len(b)
		if len(b) == 0 {
			return 0, errFrame
		}
		durable, reset = durable || b[0] != frameHeartbeat, reset || b[0] == frameReset && r.log.Stored() > 0
		r.receive(b)
	}
	if durable {
		diskManager{r.mgr}.write(r, in[:used], reset)
	}
	l.received += uint64(len(in) - l.partialBytes)
	l.partialBytes = len(in) - used
	err = l.acknowledge()
	if r.applyInline(); r.isBehind() {
		flow.Pause()
		l.paused = flow
	}
	return used, err
}

// receive passes a frame to the replica's state machine. The caller must hold r.mu.
func (r *localReplica) receive(frame []byte) {
	switch records, end := standby.ParseRecords(frame); {
	case standby.IsRecords(frame):
		if r.mgr.opts.Topology.Load().ReplicationFactor > 2 && len(records) > 0 {
			r.tail.add(records, end, maxTail)
		}
		r.log.ReceiveRecords(r.buffers.clone(records), end)
		r.log.Commit(end)
	case frame[0] < frameGetInventory:
		r.log.Receive(replica.Frame, r.buffers.clone(frame))
	case frame[0] == frameHeartbeat:
	case frame[0] == frameReset:
		r.log.Reset()
	default:
		r.log.Receive(replica.Request, r.buffers.clone(frame))
	}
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

// acknowledge sends the primary the number of bytes received and the stored position. That grants a lease. The caller
// must hold the replica's mutex.
func (l *inboundLink) acknowledge() error {
	r := l.replica
	r.lastGrant.Store(int64(r.mgr.opts.Clock.Elapsed()))
	b := binary.LittleEndian.AppendUint32(l.ackBuf[:0], ackBytes-lengthBytes)
	b = binary.LittleEndian.AppendUint64(append(b, frameAck), l.received)
	l.ackBuf = binary.LittleEndian.AppendUint64(b, r.log.Stored())
	_, err := l.sock.Write(l.ackBuf)
	return err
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
	if r.link != l {
		return
	}
	if err := r.failure.Load(); err != nil && !errors.Is(*err, errFull) {
		r.mgr.opts.Logger.Error("local replica is unusable and needs a full sync",
			"primary", r.mgr.opts.Topology.Load().NameOf(r.primary.Member), "error", *err)
	}
	r.disconnectedAt.Store(new(time.Now()))
}
