package archiver

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/gateway/backup/archiver/rounds"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/backlog"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// baseWriter writes the base backups that the leader asks for, one at a time, while rounds continue. It is safe for
// concurrent use.
type baseWriter struct {
	svc *Service

	mu       sync.Mutex
	target   *target
	manifest uint64            // the newest that has been announced
	wanted   []rounds.Plan     // the shards that need a base backup, and have not been tried since that announcement
	running  *baseJob          // nil if no goroutine is writing
	finished map[int]*baseJob  // by shard, until the leader no longer needs them
	failures map[int]baseRetry // by shard
}

// baseJob is the base backup of a shard in one epoch.
type baseJob struct {
	target   *target
	plan     rounds.Plan
	manifest uint64        // the newest that had been announced when the job began
	began    time.Duration // by Clock.Elapsed
	cancel   context.CancelFunc
	result   archive.Base
}

// baseRetry delays the next attempt for a shard, by a time that doubles with each failure. An attempt
// can cost a whole scan and upload, so it must not be repeated in every round.
type baseRetry struct {
	delay, after time.Duration // after is by Clock.Elapsed
	err          error
}

const (
	// minBaseRetryDelay and maxBaseRetryDelay limit baseRetry.delay.
	minBaseRetryDelay, maxBaseRetryDelay = 500 * time.Millisecond, time.Minute
	// The delay also exceeds cheapRetryDelay by at most retryCostFactor times the duration of the failed attempt.
	cheapRetryDelay, retryCostFactor = 5 * time.Second, 10
	// maxPendingBytes limits the changes that accumulate for a base backup while the store is slow.
	maxPendingBytes = 64 << 20
)

// serves reports whether the job's result is or will be what a plan asks for.
func (j *baseJob) serves(t *target, plan rounds.Plan) bool {
	return j.target == t && j.plan.Shard == plan.Shard && j.plan.Epoch == plan.Epoch && plan.BaseFrom != 0 &&
		j.manifest >= plan.BaseFrom
}

// update replaces the writer's work with what an announcement asks for. It does not block.
func (w *baseWriter) update(t *target, manifest uint64, plans []rounds.Plan) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if t != w.target {
		w.finished, w.failures = map[int]*baseJob{}, map[int]baseRetry{}
	}
	w.target, w.manifest, w.wanted = t, manifest, nil
	needed, runningNeeded := map[int]bool{}, false
	for _, plan := range plans {
		if plan.BaseFrom == 0 {
			continue
		}
		needed[plan.Shard] = true
		switch done := w.finished[plan.Shard]; {
		case w.running != nil && w.running.serves(t, plan):
			runningNeeded = true
		case done == nil || !done.serves(t, plan):
			delete(w.finished, plan.Shard)
			w.wanted = append(w.wanted, plan)
		}
	}
	maps.DeleteFunc(w.finished, func(shard int, _ *baseJob) bool { return !needed[shard] })
	maps.DeleteFunc(w.failures, func(shard int, _ baseRetry) bool { return !needed[shard] })
	if w.running != nil && !runningNeeded {
		w.running.cancel()
	}
	w.startNext()
}

// startNext starts a job unless one is running. The caller must hold w.mu.
func (w *baseWriter) startNext() {
	now := w.svc.opts.Clock.Elapsed()
	i := slices.IndexFunc(w.wanted, func(p rounds.Plan) bool { return now >= w.failures[p.Shard].after })
	if w.running != nil || i < 0 {
		return
	}
	ctx, cancel := context.WithCancel(w.svc.ctx)
	job := &baseJob{target: w.target, plan: w.wanted[i], manifest: w.manifest, began: now, cancel: cancel}
	w.running, w.wanted = job, slices.Delete(w.wanted, i, i+1)
	w.svc.spawn(func() {
		defer cancel()
		err := w.write(ctx, job)
		w.finish(job, err, ctx.Err() != nil)
	})
}

func (w *baseWriter) finish(job *baseJob, err error, cancelled bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch n := job.plan.Shard; {
	case cancelled || job.target != w.target || errors.Is(err, shard.ErrShardMoved):
	case err != nil:
		now := w.svc.opts.Clock.Elapsed()
		limit := min(cheapRetryDelay+retryCostFactor*(now-job.began), maxBaseRetryDelay)
		delay := min(max(2*w.failures[n].delay, minBaseRetryDelay), limit)
		w.failures[n] = baseRetry{delay, now + delay, err}
		w.svc.opts.Logger.Warn("cannot write a base backup; retrying", "shard", n, "error", err)
	default:
		delete(w.failures, n)
		w.finished[n] = job
	}
	w.running = nil
	w.startNext()
}

// errInDoubt postpones a base backup, because a transaction that was prepared before the backlog started may rename a
// key to another slot (backup.md, invariant 7). All other such transactions end before a snapshot does.
var errInDoubt = errors.New("a transaction on the shard is in doubt")

// write stores a snapshot of the job's shard.
func (w *baseWriter) write(ctx context.Context, job *baseJob) (err error) {
	handles := w.svc.opts.Shards.All()
	if job.plan.Shard >= len(handles) {
		return shard.ErrShardMoved
	}
	h := handles[job.plan.Shard]
	if err := w.svc.responder.verifyTarget(ctx, job.target); err != nil {
		return err
	}
	var end shard.SnapshotPoint
	job.result, err = job.target.WriteBase(ctx, job.manifest, h.State().FirstSlot, func(out io.Writer) error {
		var rest []byte
		write := func(ops []byte) error {
			_, err := out.Write(ops)
			return err
		}
		err := h.Snapshot(ctx, shard.SnapshotOptions{
			OmitBacklog: true, MaxPendingBytes: maxPendingBytes, CommandCount: w.svc.opts.CommandCount, Write: write,
			Begin: func(state shard.State) error {
				if state.Epoch != job.plan.Epoch || !state.Backlog.On() {
					return shard.ErrShardMoved
				}
				return nil
			},
			OnConsistent: func(ops []byte, at shard.SnapshotPoint) { rest, end = ops, at },
		})
		switch {
		case err != nil:
			return err
		case end.State.InDoubt:
			return errInDoubt
		}
		return write(rest)
	})
	job.result.Position = end.Backlog
	return err
}

// hasFinished reports whether a base backup is waiting to be named by a manifest.
func (w *baseWriter) hasFinished() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.finished) > 0
}

// finishedBy returns the base backup that a plan asks for, if it is complete and consistent at or before end.
// Otherwise it returns the zero value.
func (w *baseWriter) finishedBy(t *target, plan rounds.Plan, end backlog.Position) archive.Base {
	w.mu.Lock()
	defer w.mu.Unlock()
	if job := w.finished[plan.Shard]; job != nil && job.serves(t, plan) && job.result.Position.Offset <= end.Offset {
		return job.result
	}
	return archive.Base{}
}

// failure returns the error of a base backup that is still needed, or nil.
func (w *baseWriter) failure() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.failures) == 0 {
		return nil
	}
	return w.failures[slices.Min(slices.Collect(maps.Keys(w.failures)))].err
}
