package mirror

import (
	"context"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Link delivers frames to a Mirror, in order.
type Link interface {
	// Send sends a frame, which is valid only during the call. It may block.
	Send(frame []byte) error
	// Enqueue queues a frame for sending. Unlike Send, it never blocks, and it takes ownership of the frame's memory.
	Enqueue(frame []byte)
}

// FullSync sends a snapshot of one of this node's shards to a mirror, while the shard keeps serving. The node's
// records must already be going to the mirror over the same link. See shard.SnapshotOptions for commandCount and
// urgent. The error is shard.ErrShardMoved or comes from ctx or the link.
func FullSync(ctx context.Context, h *shard.Handle, link Link, commandCount func() uint64, urgent bool) error {
	var buf []byte
	return h.Snapshot(ctx, shard.SnapshotOptions{
		CommandCount: commandCount,
		Urgent:       urgent,
		Begin:        func(state shard.State) error { return link.Send(SnapshotBeginFrame(h.Index, state)) },
		Write: func(ops []byte) error {
			buf = AppendSnapshotData(buf[:0], h.Index, ops)
			return link.Send(buf)
		},
		OnConsistent: func(finalOps []byte, point shard.SnapshotPoint) {
			link.Enqueue(SnapshotEndFrame(h.Index, point.State, finalOps, point.Position))
		},
	})
}

// SnapshotBeginFrame returns the frame that starts a snapshot of shard n.
func SnapshotBeginFrame(n int, state shard.State) []byte {
	return append(appendHeader(nil, frameSnapshotBegin, uint64(n)),
		encodeParams(state.FirstSlot, state.Slots, state.Seed)...)
}

// AppendSnapshotData appends a frame that carries snapshot operations for shard n.
func AppendSnapshotData(dst []byte, n int, ops []byte) []byte {
	return append(appendHeader(dst, frameSnapshotData, uint64(n)), ops...)
}

// SnapshotEndFrame returns the frame that ends a snapshot of shard n. ops holds the final operations, which make the
// snapshot consistent at the given log position.
func SnapshotEndFrame(n int, state shard.State, ops []byte, position uint64) []byte {
	return append(appendHeader(make([]byte, 0, MaxHeaderSize+len(ops)), frameSnapshotEnd, uint64(n), state.Epoch,
		uint64(state.Time), position), ops...)
}

// DigestFrame returns a frame with the current digest of one slot of shard n, which the mirror compares with its own.
func DigestFrame(n int, epoch uint64, slot int, digest uint64) []byte {
	return appendHeader(nil, frameDigest, uint64(n), epoch, uint64(slot), digest)
}

// SendDigest makes the mirror compare a slot with the primary's; see Mirror.Diverged. It does nothing if the shard is
// closed or has any saga locks.
func SendDigest(h *shard.Handle, slot int, log *changelog.Log, link Link) {
	h.Digest(slot, func(epoch, digest uint64) {
		frame := DigestFrame(h.Index, epoch, slot, digest)
		log.Barrier(func(uint64) { link.Enqueue(frame) })
	})
}
