package shard

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/troupedb/troupe/shard/engine"
)

// ErrShardMoved means that the shard is no longer on this node, or that its data has been replaced.
var ErrGone = errors.New("the shard is on another node")

// SnapshotOptions configures Handle.Snapshot.
type SnapshotOptions struct {
	// Write receives operations for a keyspace.Import. They are valid only during the call.
	Write func(ops []byte) error
	// OnConsistent is called once, on the shard, when the operations passed to Write followed by rest form a consistent
	// snapshot, that is, one without uncommitted saga changes. It must return quickly and must not use the node's log.
	OnConsistent func(e *engine.Engine, rest []byte, at SnapshotPoint)
	// CommandCount, if not nil, returns the number of commands that the node has run. The snapshot pauses between
	// chunks while that number rises.
	CommandCount func() uint64
	// PauseFactor, if not 0, overrides defaultPauseFactor.
	PauseFactor int
	// ChunkSize, if not 0, overrides idleChunkSize and busyChunkSize. Sleep, if not nil, replaces time.Sleep. The
	// simulator sets both.
	ChunkSize int
	Sleep     func(time.Duration)
}

// SnapshotPoint is the position in the node's log at which a snapshot is consistent. The log's readers have received
// exactly the records up to that position.
type SnapshotPoint struct {
	Position uint64
	// LogNeededFrom is the position from which the log must be kept for the snapshot. It is before Position if a saga
	// was prepared but still undecided.
	LogNeededFrom uint64
}

const (
	// idleChunkSize is the approximate number of bytes copied at a time, and busyChunkSize replaces it while clients
	// are being served. Copying that many bytes of small keys that are not in the CPU cache takes about 150 µs.
	idleChunkSize = 64 << 10
	busyChunkSize = 16 << 10
	// defaultPauseFactor is the pause after a chunk while clients are being served, as a multiple of the time that the
	// chunk took.
	defaultPauseFactor = 3
	// finishBelowBytes is the amount of pending changes below which they are copied in one go to finish the scan.
	finishBelowBytes = 256 << 10
	// lockedRetryDelay is how long a snapshot sleeps when sagas keep it from making progress.
	lockedRetryDelay = time.Millisecond
)

// Snapshot copies the shard's data while the shard keeps serving, and returns once the snapshot is consistent. The
// error is ErrShardMoved or comes from ctx or opts.Write.
func (h *Handle) Snapshot(ctx context.Context, c SnapshotOptions) error {
	p := snapshotRun{SnapshotOptions: c, h: h}
	if p.Sleep == nil {
		p.Sleep = time.Sleep
	}
	err := ErrGone
	h.Call(func(e *engine.Engine) {
		if !e.Closed() {
			p.scan, err = engine.NewSnapshotScan(e), nil
		}
	})
	if err != nil {
		return err
	}
	defer h.Call(func(*engine.Engine) { p.scan.End() })
	for !p.done {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := p.next(); err != nil {
			return err
		}
	}
	return nil
}

// snapshotRun is the state of a snapshot in progress.
type snapshotRun struct {
	SnapshotOptions
	h         *Handle
	scan      *engine.SnapshotScan
	lastCount uint64 // last result of CommandCount
	busy      bool   // CommandCount rose during the last chunk
	done      bool
}

// next copies the next chunk, or finishes the snapshot if little remains.
func (p *snapshotRun) next() error {
	began, ops, more, gone, chunk := time.Now(), []byte(nil), false, false, idleChunkSize
	if p.busy {
		chunk = busyChunkSize
	}
	p.h.Call(func(e *engine.Engine) {
		if gone = p.scan.Invalidated(); gone {
			return
		}
		if p.scan.PendingBytes() < finishBelowBytes && p.scan.CanFinish() {
			p.done = p.scan.Finish(func(b []byte) { ops = append(ops, b...) }) && p.tryFinish(e, ops)
			return
		}
		ops, more = p.scan.Next(cmp.Or(p.ChunkSize, chunk), false)
	})
	switch {
	case gone:
		return ErrGone
	case p.done:
		return nil
	case len(ops) > 0:
		if err := p.Write(ops); err != nil {
			return err
		}
	case !more:
		p.Sleep(lockedRetryDelay)
	}
	if p.CommandCount != nil {
		now := p.CommandCount()
		if p.busy, p.lastCount = now != p.lastCount, now; p.busy {
			p.Sleep(time.Duration(cmp.Or(p.PauseFactor, defaultPauseFactor)) * time.Since(began))
		}
	}
	return nil
}

// tryFinish completes the snapshot and reports whether it did. It fails if a saga has meanwhile committed on another
// shard but not yet on this one.
func (p *snapshotRun) tryFinish(e *engine.Engine, finalOps []byte) (done bool) {
	if e.Changelog() == nil {
		p.OnConsistent(e, finalOps, SnapshotPoint{})
		return true
	}
	log := e.Changelog().Log()
	needed := log.DecidedUpTo()
	log.Barrier(func(position uint64) {
		if done = p.scan.CanFinish(); done {
			p.OnConsistent(e, finalOps, SnapshotPoint{position, needed})
		}
	})
	return done
}
