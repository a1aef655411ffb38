package sim

import (
	"context"
	"iter"
	"runtime/debug"
	"slices"
	"time"

	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/shard"
)

// In production, syncs and checkpoints run on goroutines that block on the disk, a shard or a recovery point. Here the
// same code runs in coroutines, and the simulation continues whenever one of them blocks.

// jobs manages the coroutines of a process.
type jobs struct {
	p       *process
	ctx     context.Context // cancelled when the process exits
	cancel  context.CancelFunc
	live    []*job
	running *job // nil outside a job
	syncing bool
}

type job struct {
	yield func(ms int64) bool
	stop  func()
}

// maxPollDelay is the longest interval, in milliseconds, at which a waiting job polls its condition.
const maxPollDelay = 20

// spawn runs f as a coroutine, and resumes it after each wait.
func (j *jobs) spawn(f func()) {
	spawned := &job{}
	next, stop := iter.Pull(func(yield func(int64) bool) {
		spawned.yield = yield
		f()
	})
	spawned.stop, j.live = stop, append(j.live, spawned)
	var resume func()
	resume = func() {
		j.running = spawned
		ms, suspended := next()
		if j.running = nil; suspended {
			j.p.after(ms, resume)
		} else {
			j.live = slices.DeleteFunc(j.live, func(o *job) bool { return o == spawned })
		}
		if j.p.log.Committed() > j.p.written {
			j.p.release()
		}
		j.p.scheduleWrite()
	}
	resume()
}

// wait suspends the running job for ms milliseconds. Outside a job it returns immediately.
func (j *jobs) wait(ms int64) {
	if j.running != nil {
		j.running.yield(ms)
	}
}

// await waits until done returns true or the process has exited.
func (j *jobs) await(done func() bool) {
	for j.ctx.Err() == nil && !done() {
		j.wait(j.p.w.between(1, maxPollDelay))
	}
}

// stop runs all jobs to completion. All disk operations fail from this point on.
func (j *jobs) stop() {
	j.cancel()
	for _, live := range j.live {
		live.stop()
	}
	j.live = nil
}

// Lock implements persist.Driver.
func (j *jobs) Lock() {
	j.await(func() bool { return !j.syncing })
	j.syncing = true
}

// Unlock implements persist.Driver.
func (j *jobs) Unlock() { j.syncing = false }

// Now implements persist.Driver.
func (j *jobs) Now() time.Time { return time.UnixMilli(j.p.node.monotonic()) }

// Sleep implements persist.Driver.
func (j *jobs) Sleep(d time.Duration) { j.wait(d.Milliseconds() + j.p.w.rng.Int64N(maxPollDelay)) }

// ChunkSize implements persist.Driver.
func (*jobs) ChunkSize() int { return syncChunk }

// poll is the Poll hook of recovery.Node.
func (j *jobs) poll(ctx context.Context, limit time.Duration, done func() bool) (bool, error) {
	end := j.Now().Add(limit)
	j.await(func() bool { return done() || j.Now().After(end) })
	return done(), ctx.Err()
}

// LastPoint implements recovery.Catalog.
func (j *jobs) LastPoint() catalog.RecoveryPoint {
	return j.p.w.control.catalog.state.LastRecoveryPoint()
}

// SetPoint implements recovery.Catalog.
func (j *jobs) SetPoint(ctx context.Context, next catalog.RecoveryPoint) error {
	w, gotResult := j.p.w, false
	for ctx.Err() == nil && !gotResult {
		w.control.catalog.propose(j.p, catalog.NewRecoveryPoint(next), func(catalog.Result) { gotResult = true })
		j.wait(reproposeAfter)
	}
	return ctx.Err()
}

// handle returns a shard handle for use by one job.
func (j *jobs) handle(i int) *shard.Handle {
	s := j.p.shard(i)
	return shard.NewSimulatedHandle(i, s.engine, shardInvoker{j, s})
}

// shardInvoker runs a job's messages on a shard, as the shard's actor would.
type shardInvoker struct {
	j *jobs
	s *simShard
}

// InvokeUserMessage implements actor.MessageInvoker.
func (inv shardInvoker) InvokeUserMessage(message any) {
	inv.j.wait(inv.j.p.w.delay())
	inv.j.await(inv.s.idle)
	shard.Apply(inv.s.engine, message.(shard.Message))
	if !inv.j.p.dead {
		inv.s.settle()
	}
}

// InvokeSystemMessage implements actor.MessageInvoker.
func (shardInvoker) InvokeSystemMessage(any) {}

// EscalateFailure implements actor.MessageInvoker.
func (shardInvoker) EscalateFailure(reason, _ any) {
	debug.PrintStack()
	panic(reason)
}
