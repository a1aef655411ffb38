package shard

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/pace"
	"github.com/troupedb/troupe/shard/backlog"
	"github.com/troupedb/troupe/shard/engine"
)

// ErrShardMoved means that the shard is no longer on this node, or that its data has been replaced or split.
var ErrShardMoved = errors.New("the shard has moved or has been split")

// ErrSnapshotTooSlow means that a snapshot has exceeded SnapshotOptions.MaxPendingBytes.
var ErrSnapshotTooSlow = errors.New("the shard changes faster than its snapshot can be written")

// SnapshotOptions configures Handle.Snapshot.
type SnapshotOptions struct {
	// Begin, if not nil, is called before the first Write. It receives the shard's state at the start of the snapshot,
	// whose slots and seed are those of the snapshot.
	Begin func(State) error
	// Write receives the snapshot's contents as encoded operations for a keyspace.Import. ops is valid only during the
	// call.
	Write func(ops []byte) error
	// OnConsistent is called once, under the shard's lock, with the final operations in rest. Together with the
	// operations already passed to Write, they form a consistent snapshot, which contains no uncommitted saga changes.
	// OnConsistent must return quickly and must not use the node's log.
	OnConsistent func(rest []byte, at SnapshotPoint)
	// CommandCount, if not nil, returns the number of commands that the node has run. The snapshot pauses between
	// chunks while that number rises.
	CommandCount func() uint64
	// Urgent shortens those pauses, so that the snapshot may use half of the time.
	Urgent bool
	// OmitBacklog leaves out the shard's backlog.
	OmitBacklog bool
	// MaxPendingBytes, if not 0, limits the changes that may accumulate while Write blocks.
	MaxPendingBytes int
}

// SnapshotPoint is the position in the node's log at which a snapshot is consistent. The log's readers have received
// exactly the records up to that position.
type SnapshotPoint struct {
	Position uint64
	// State is the state of the shard at Position.
	State State
	// Backlog is the position of the shard's backlog at that point. It is zero if the backlog is stopped.
	Backlog backlog.Position
}

const (
	// The approximate number of bytes copied at a time is idleChunkSize on an idle node and busyChunkSize while clients
	// are being served. Copying a busyChunkSize chunk of small keys that are not in the CPU cache takes about 150 µs.
	idleChunkSize = 64 << 10
	busyChunkSize = 16 << 10
	// finishBelowBytes is the threshold for finishing a scan. Once fewer bytes of changes are pending, they are all
	// copied in a single step.
	finishBelowBytes = 256 << 10
	// lockedRetryDelay is how long a snapshot sleeps when sagas keep it from making progress.
	lockedRetryDelay = time.Millisecond
)

// Snapshot copies the shard's data while the shard keeps serving, and returns once the snapshot is consistent. The
// error is ErrShardMoved or ErrSnapshotTooSlow, or comes from ctx, opts.Begin or opts.Write.
func (h *Handle) Snapshot(ctx context.Context, opts SnapshotOptions) error {
	run := snapshotRun{SnapshotOptions: opts, h: h, pacer: pace.Pacer{Factor: pace.CopyFactor}}
	if opts.Urgent {
		run.pacer.Factor = 1
	}
	state, err := State{}, ErrShardMoved
	h.call(func(e *engine.Engine) {
		if e.Closed() {
			return
		}
		run.scan, state, err = engine.NewSnapshotScan(e), stateOf(e), nil
		run.scan.MaxPendingBytes = opts.MaxPendingBytes
		if opts.OmitBacklog {
			run.scan.OmitBacklog()
		}
	})
	if err != nil {
		return err
	}
	defer h.call(func(*engine.Engine) { run.scan.End() })
	if opts.Begin != nil {
		if err := opts.Begin(state); err != nil {
			return err
		}
	}
	for !run.done {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := run.next(); err != nil {
			return err
		}
	}
	return nil
}

// snapshotRun is the state of a snapshot in progress.
type snapshotRun struct {
	SnapshotOptions
	h     *Handle
	scan  *engine.SnapshotScan
	pacer pace.Pacer
	done  bool
}

// next copies the next chunk, or finishes the snapshot if little remains.
func (r *snapshotRun) next() error {
	start, ops, hasMore, chunk := time.Now(), []byte(nil), false, idleChunkSize
	var invalid error
	if r.pacer.Busy(start) {
		chunk = busyChunkSize
	}
	r.h.call(func(e *engine.Engine) {
		switch {
		case r.scan.Overflowed:
			invalid = ErrSnapshotTooSlow
		case r.scan.Invalidated():
			invalid = ErrShardMoved
		case r.scan.PendingBytes() < finishBelowBytes && r.scan.CanFinish() && !r.scan.WaitsForStaged():
			r.done = r.scan.Finish(func(b []byte) { ops = append(ops, b...) }) && r.tryFinish(e, ops)
		default:
			ops, hasMore = r.scan.Next(chunk, false)
		}
	})
	switch {
	case invalid != nil:
		return invalid
	case r.done:
		return nil
	case len(ops) > 0:
		if err := r.Write(ops); err != nil {
			return err
		}
	case !hasMore:
		time.Sleep(lockedRetryDelay)
	}
	if r.CommandCount != nil {
		r.pacer.Pause(start, r.CommandCount())
	}
	return nil
}

// tryFinish completes the snapshot and reports whether it did. It fails if, in the meantime, a saga has committed on
// another shard but has yet to commit on this shard.
func (r *snapshotRun) tryFinish(e *engine.Engine, finalOps []byte) (done bool) {
	if e.Changelog() == nil {
		r.OnConsistent(finalOps, SnapshotPoint{State: stateOf(e)})
		return true
	}
	log := e.Changelog().Log()
	// The records after the position must not repeat changes that the snapshot has (storage.md, invariant 1).
	if invariants.Enabled && e.Changelog().HasPendingChanges() {
		panic(fmt.Sprintf("shard %d finishes a snapshot that has changes which are not in the log", r.h.Index))
	}
	log.Barrier(func(position uint64) {
		// This comes before CanFinish, because Log.CommitSaga appends to the backlog without the mailbox lock.
		end, _ := e.KS.Backlog.End()
		if done = r.scan.CanFinish(); done {
			r.OnConsistent(finalOps, SnapshotPoint{position, stateOf(e), end})
		}
	})
	return done
}
