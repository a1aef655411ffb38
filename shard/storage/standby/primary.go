package standby

import (
	"context"
	"time"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Link brings frames to a Standby, in their order.
type Link interface {
	// Send sends a frame, which is valid during the call. It may wait.
	Send(frame []byte) error
	// Add is Send, but never waits. The frame's memory belongs to the link then.
	Enqueue(frame []byte)
}

// undecidedPause is after what time Fill looks again for sagas that have no outcome yet.
const undecidedPollInterval = 5 * time.Millisecond

// fillRest is the Rest of a fill. It is longer than usual: the standby has half as much again to do with a chunk as the owner, and has
// clients too.
const fullSyncPauseFactor = 20

// Fill copies a shard of this node to a standby, while it serves. The standby gets the records of log by the same link.
// load is that of shard.Copy. The error may be shard.ErrGone, or one of ctx or the link.
func FullSync(ctx context.Context, h *shard.Handle, log *changelog.Reader, to Link, commandCount func() uint64) error {
	from := log.From()
	for done := false; !done; {
		var begin []byte
		h.Call(func(e *engine.Engine) { begin = SnapshotBeginFrame(h.Index, e) })
		// The standby does not know what was prepared before it got records.
		for log.DecidedUpTo() < from {
			if err := ctx.Err(); err != nil {
				return err
			}
			time.Sleep(undecidedPollInterval)
		}
		if err := to.Send(begin); err != nil {
			return err
		}
		var buf []byte
		err := h.Snapshot(ctx, shard.SnapshotOptions{CommandCount: commandCount, PauseFactor: fullSyncPauseFactor, Write: func(ops []byte) error {
			buf = AppendSnapshotData(buf[:0], h.Index, ops)
			return to.Send(buf)
		}, OnConsistent: func(e *engine.Engine, finalOps []byte, at shard.SnapshotPoint) {
			if done = at.LogNeededFrom >= from; done {
				to.Enqueue(SnapshotEndFrame(h.Index, e, finalOps, at.Position))
			}
		}})
		if err != nil {
			return err
		}
	}
	return nil
}

// Begin returns the frame with which a copy of shard n begins.
func SnapshotBeginFrame(n int, e *engine.Engine) []byte {
	return append(appendHeader(nil, frameSnapshotBegin, uint64(n)), encodeParams(e.KS.Params())...)
}

// Data appends a frame with operations of that copy.
func AppendSnapshotData(to []byte, n int, ops []byte) []byte {
	return append(appendHeader(to, frameSnapshotData, uint64(n)), ops...)
}

// Exact returns the frame with its last operations, with which it is exact at a position of the log.
func SnapshotEndFrame(n int, e *engine.Engine, ops []byte, position uint64) []byte {
	return append(appendHeader(make([]byte, 0, MaxHeaderSize+len(ops)), frameSnapshotEnd, uint64(n), e.Epoch(), uint64(e.KS.Now()), position), ops...)
}

// Digest returns the frame by which a standby compares a slot with what shard n has now.
func DigestFrame(n int, e *engine.Engine, slot int) []byte {
	return appendHeader(nil, frameDigest, uint64(n), e.Epoch(), uint64(slot), e.KS.Digest(slot))
}

// Forget makes the standby forget the outcomes of sagas that are in the log before a position.
func SendExpireOutcomes(position uint64, to Link) {
	to.Enqueue(appendHeader(nil, frameExpireOutcomes, position))
}

// Compare makes the standby compare a slot with that of this node's shard, see Standby.Differs. It does nothing while sagas
// have locks there.
func SendDigest(h *shard.Handle, slot int, log *changelog.Log, to Link) {
	h.Call(func(e *engine.Engine) {
		if e.Closed() || e.AnyLocked() {
			return
		}
		frame := DigestFrame(h.Index, e, slot)
		log.Barrier(func(uint64) { to.Enqueue(frame) })
	})
}
