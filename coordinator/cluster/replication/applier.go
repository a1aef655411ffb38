package replication

import (
	"errors"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/replication/replica"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/mirror"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// The applier carries out the entries of a local replica's state machine. A few records at a time are applied inline,
// on the event loop that reads the link. Everything else is left to the replica's actor, so that acknowledgements are
// not delayed.

const (
	// maxApplyQueue is how many bytes of frames may be ready to be applied. Beyond that, reading from the link is
	// paused.
	maxApplyQueue = 64 << 20
	// drainPauseDelay is how long a caller of whenIdle waits for the queue to drain before reading from the link is
	// paused.
	drainPauseDelay = 20 * time.Millisecond
)

// These errors indicate a bug.
var (
	errDiverged = errors.New("replica has diverged from the primary") // a slot's digest differs from the primary's
	errNoCopy   = errors.New("replica lacks the copy from which the primary has opened a shard")
	errPanicked = errors.New("replication has panicked")
)

// applierState is guarded by the replica's mutex.
type applierState struct {
	pid      *actor.PID
	applying bool // the actor has work, and owns the mirror
	// parked is set while the next record opens a shard from a copy that has yet to arrive. The applier does not block
	// then, because another replica may be waiting for a shard that it can release.
	parked       bool
	blocked      bool      // see setBlocked
	waiters      int       // number of callers blocked in whenIdle
	waitingSince time.Time // when the first waiter started waiting
	idle         sync.Cond // signaled when applying is cleared
	buffers      frameBuffers
	// collectUntil is the time until which the actor collects garbage whenever no entry is ready; see Manager.Collect.
	collectUntil time.Time
}

// applyInline applies the ready entries that are cheap, and wakes the actor at the first one that is not. The
// caller must hold r.mu.
func (r *localReplica) applyInline() {
	for e := r.log.Next(); e != nil && !r.applying && !r.parked; e = r.log.Next() {
		done := false
		if e.Kind == replica.Records {
			// An error is permanent, so the actor gets it too.
			done, _ = r.mirror.TryApplyInline(e.Data, e.Position)
		}
		if done && r.mirror.Err() == nil {
			r.applied = e.Position
			r.buffers.recycle(r.log.Pop().Data)
		} else {
			r.startApplier()
		}
	}
}

// startApplier wakes the actor unless it is awake. The caller must hold r.mu.
func (r *localReplica) startApplier() {
	r.parked = false
	if !r.applying && !r.closed {
		r.applying = true
		r.mgr.opts.System.Root.Send(r.pid, entriesReady{})
	}
}

// unpark makes a parked applier look for its copy again.
func (r *localReplica) unpark() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.startApplier()
}

// entriesReady is the only message of a replica's actor. At most one is in its mailbox.
type entriesReady struct{}

// Receive implements actor.Actor. A panic may have left the data half changed, so a restart makes the replica unusable,
// and the primary then sends a full sync. The node's other replicas and its own shards are not affected.
func (r *localReplica) Receive(ctx actor.Context) {
	switch ctx.Message().(type) {
	case entriesReady:
		r.work()
	case *actor.Restarting:
		r.mu.Lock()
		r.fail(errPanicked)
		r.mu.Unlock()
		ctx.Send(ctx.Self(), entriesReady{}) // The replica must still reach the end of its log.
	}
}

// task is what the actor does next.
type task int

const (
	taskNone    task = iota // no entry is ready, or the applier has parked
	taskApply               // carry out an entry
	taskCollect             // do one step of garbage collection
)

// work carries out the actor's tasks until there is none.
func (r *localReplica) work() {
	for hasGarbage := true; ; {
		switch t, e, link := r.nextTask(hasGarbage); t {
		case taskApply:
			r.completeEntry(&e, r.apply(&e, link))
		case taskCollect:
			r.mirror.Wait()
			hasGarbage = r.collect()
		case taskNone:
			return
		}
	}
}

// nextTask returns the actor's next task. For taskApply, it also returns the entry and the replica's current link. With
// taskNone, the actor gives up the mirror.
func (r *localReplica) nextTask(hasGarbage bool) (t task, e replica.Entry, link *inboundLink) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.link != nil && r.log.ReadyBytes() < maxApplyQueue/2 && (r.waiters == 0 || r.log.Next() == nil) {
		r.link.resume()
	}
	if !r.closed && r.log.Next() != nil {
		if r.parked = r.mustPark(); !r.parked {
			return taskApply, r.log.Pop(), r.link
		}
	}
	if hasGarbage && !r.closed && r.waiters == 0 && time.Now().Before(r.collectUntil) {
		return taskCollect, e, nil
	}
	r.applying, r.collectUntil = false, time.Time{}
	r.idle.Broadcast()
	return taskNone, e, nil
}

// completeEntry records that the actor has carried out an entry, with the given result.
func (r *localReplica) completeEntry(e *replica.Entry, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.fail(err)
	}
	switch e.Kind {
	case replica.Records:
		r.applied = e.Position
	case replica.Reset:
		r.applied, r.resets = 0, r.resets-1
	}
}

// isBehind reports whether the link must pause until the applier has caught up. The caller must hold r.mu.
func (r *localReplica) isBehind() bool {
	return r.log.ReadyBytes() > maxApplyQueue ||
		r.waiters > 0 && r.applying && !r.blocked && r.log.Next() != nil &&
			time.Since(r.waitingSince) > drainPauseDelay
}

// setBlocked records whether the applier waits for a sync of the journal or a slow commit. The link does not pause for
// the callers of whenIdle meanwhile, because that would not help them, and the primary's clients would wait too.
func (r *localReplica) setBlocked(awaits bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.blocked = awaits
	if r.link != nil && !r.isBehind() {
		r.link.resume()
	}
}

// mustPark reports whether the next record opens a shard from a copy that may still arrive. It gives each record that
// opens or closes a shard an entry of its own, so that all earlier records are applied first. The caller must hold
// r.mu.
func (r *localReplica) mustPark() (park bool) {
	e := *r.log.Next()
	if e.Kind != replica.Records || r.failure.Load() != nil {
		return false
	}
	switch start, end := changelog.FindOpenedOrClosed(e.Data); {
	case start == len(e.Data):
		return false
	case start > 0:
		r.log.SplitNext(start)
		return false
	case end < len(e.Data):
		r.log.SplitNext(end)
		e.Data = e.Data[:end]
	}
	// Applying the record reports any error in it.
	_ = changelog.Each(e.Data, func(record *changelog.Record) error {
		return record.Parts(func(p *changelog.Part) error {
			info, err := changelog.ParseOpenInfo(p.Operations)
			park = err == nil && record.Kind == changelog.Opened && r.mgr.mayHaveCopy(info.Base) &&
				r.mgr.copies.park(r.primary.IncarnationID, copyID{p.Shard, info.Base}, p.Epoch, r.unpark)
			return err
		})
	})
	return park
}

// apply carries out an entry. link is the replica's link at the time.
func (r *localReplica) apply(e *replica.Entry, link *inboundLink) (err error) {
	switch e.Kind {
	case replica.Records:
		done := false
		if done, err = r.mirror.TryApplyInline(e.Data, e.Position); !done { // avoids waking the replay's workers
			err = r.mirror.ApplyRecords(e.Data, e.Position)
			r.awaitSlowCommit()
		}
		if start, end := changelog.FindOpenedOrClosed(e.Data); start < end {
			r.noteNewShard()
		}
	case replica.Frame:
		// The frame is examined first, because the mirror takes ownership of it.
		isSnapshot := mirror.IsSnapshot(e.Data)
		n, epoch, isComplete := mirror.CompletedSnapshot(e.Data)
		if err = r.mirror.Apply(e.Data); isSnapshot {
			r.noteNewShard()
		}
		if err == nil && isComplete { // A full sync thus needs memory for only one shard more than a stale copy.
			r.mgr.copies.discardBefore(n, epoch+1)
		}
	case replica.Request:
		return r.serve(e.Data, link)
	case replica.Reset:
		r.mirror.Close()
		r.setMirror(mirror.New(shard.Makers()))
	case replica.Release:
		var released replay.Shard
		defer func() { // A promotion may be waiting for the shard, even if Detach panics.
			released.Base = topology.Base{Log: r.primary.IncarnationID, Position: e.Position}
			r.handOver(e.Shard, released)
		}()
		released, err = r.mirror.Detach(e.Shard, e.Epoch)
	case replica.End:
		r.finish(e.Position)
		return nil
	}
	if err == nil && r.mirror.Diverged.Load() { // the primary will perform a full sync
		return errDiverged
	}
	return err
}

// awaitSlowCommit keeps the mirror with the actor while its workers may be committing a large value. A caller of
// whenIdle would otherwise wait for them with r.mu held, which blocks the link's event loop.
func (r *localReplica) awaitSlowCommit() {
	if r.mirror.MayCommitSlowly() {
		r.setBlocked(true)
		r.mirror.AwaitCommit()
		r.setBlocked(false)
	}
}

// whenIdle waits until the applier has applied all ready entries or has parked, and then calls f with r.mu held. If the
// replica has closed, it returns false without calling f.
func (r *localReplica) whenIdle(f func()) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.waiters++; r.waiters == 1 {
		r.waitingSince = time.Now()
	}
	for !r.closed && r.applying {
		r.idle.Wait()
	}
	r.waiters--
	if !r.closed {
		f()
	}
	return !r.closed
}

const (
	// minFrameBuffer is the smallest capacity of a buffer for a queued frame, and maxSpareBuffers is how many small
	// buffers a replica keeps for reuse.
	minFrameBuffer  = 256
	maxSpareBuffers = 16
)

// frameBuffers provides the memory for queued frames, so that a steady stream of records allocates none. It keeps the
// buffers that are too small for package bulk.
type frameBuffers struct{ spare [][]byte }

// clone returns a copy of frame.
func (fb *frameBuffers) clone(frame []byte) []byte {
	if last := len(fb.spare) - 1; last >= 0 && len(frame) < bulk.MinPooled {
		b := fb.spare[last]
		fb.spare = fb.spare[:last]
		return append(b, frame...)
	}
	return bulk.Append(bulk.Get(max(len(frame), minFrameBuffer)), frame)
}

// recycle takes ownership of b, up to its capacity.
func (fb *frameBuffers) recycle(b []byte) {
	if cap(b) >= bulk.MinPooled {
		bulk.Put(b)
	} else if len(fb.spare) < maxSpareBuffers {
		fb.spare = append(fb.spare, b[:0])
	}
}
