package shard

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/troupedb/troupe/shard/engine"
)

// ErrGone means that the shard is not on this node any more, or that its data was replaced.
var ErrGone = errors.New("the shard is on another node")

// Copy tells how to copy a shard.
type SnapshotOptions struct {
	// Write takes operations for a keyspace.Import. They are valid during the call.
	Write func(ops []byte) error
	// Exact is called once, on the shard, when all that Write has got, and rest after it, make an exact copy: with no
	// change of a saga that has not committed. It must be quick, and not use the node's log.
	OnConsistent func(e *engine.Engine, rest []byte, at SnapshotPoint)
	// Load, if not nil, returns how many commands the node has run. While it grows the copy makes pauses.
	CommandCount func() uint64
	// Rest, if not 0, stands for copyRest.
	PauseFactor int
	// Chunk, if not 0, stands for copyChunk and busyChunk, and Sleep, if not nil, for time.Sleep, in the simulator.
	ChunkSize int
	Sleep     func(time.Duration)
}

// Point is where in the node's log a copy is exact. The log's readers have got the records up to there, and no others.
type SnapshotPoint struct {
	Position uint64
	// Needed is the position of the first record that the copy needs besides those after Position: it is of a saga that
	// was prepared, and had no outcome.
	LogNeededFrom uint64
}

const (
	// copyChunk is about how many bytes are copied at a time, and busyChunk how many while clients are served. Of small keys that
	// are not in the processor's cache that takes about 150 µs.
	idleChunkSize = 64 << 10
	busyChunkSize = 16 << 10
	// copyRest is how long the pause is after a chunk while clients are served, as a multiple of the time that the
	// chunk has taken.
	defaultPauseFactor = 3
	// finishBelow is up to how many bytes of changes are copied together with the end of the walk.
	finishBelowBytes = 256 << 10
	// heldPause is after what time a copy goes on that has to wait for sagas.
	lockedRetryDelay = time.Millisecond
)

// Copy copies the shard while it serves, and returns when the copy is exact. It returns an error of ctx or Write, or
// ErrGone.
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

// copying is a copy under way.
type snapshotRun struct {
	SnapshotOptions
	h         *Handle
	scan      *engine.SnapshotScan
	lastCount uint64 // Load
	busy      bool   // it has grown during the last chunk
	done      bool
}

// next copies the next chunk, or what is left.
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

// exact ends the copy, unless a saga has committed on another shard meanwhile, and not on this one.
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

// Call runs f on the shard and returns when it has ended: at once if the shard is idle, else by a message. It is for
// goroutines that may wait, not for event loops.
func (h *Handle) Call(f func(*engine.Engine)) {
	ended := make(chan struct{})
	run := Func(func(e *engine.Engine) {
		defer close(ended)
		f(e)
	})
	if h.Mailbox.TryLockSpin() {
		h.Mailbox.Invoke(run)
		h.Mailbox.Unlock()
	} else {
		h.Send(run)
	}
	<-ended
}
