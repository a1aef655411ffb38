package sim

import (
	"context"
	"iter"
	"runtime/debug"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/mailbox"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/shard"
)

// The product syncs and makes checkpoints on goroutines that wait: for the disk, for a shard, for a mark. Here that same code runs in
// coroutines, and the world goes on wherever one of them waits.

// jobs are the coroutines of a process.
type jobs struct {
	p       *process
	ctx     context.Context // ends with the process
	cancel  context.CancelFunc
	live    []*job
	running *job // nil: none does
	syncing bool
}

type job struct {
	yield func(ms int64) bool
	stop  func()
}

// pollMost is after how many milliseconds at most a job looks again for what it waits for.
const maxPollDelay = 20

// spawn runs f until it waits, and goes on with it after that.
func (j *jobs) spawn(f func()) {
	one := &job{}
	next, stop := iter.Pull(func(yield func(int64) bool) {
		one.yield = yield
		f()
	})
	one.stop, j.live = stop, append(j.live, one)
	var resume func()
	resume = func() {
		j.running = one
		ms, more := next()
		if j.running = nil; more {
			j.p.after(ms, resume)
		} else {
			j.live = slices.DeleteFunc(j.live, func(o *job) bool { return o == one })
		}
		if j.p.log.Committed() > j.p.written {
			j.p.release()
		}
		j.p.scheduleWrite()
	}
	resume()
}

// wait lets the world go on for a while. Outside a job no time passes.
func (j *jobs) wait(ms int64) {
	if j.running != nil {
		j.running.yield(ms)
	}
}

// await waits until done returns true, or the process has ended.
func (j *jobs) await(done func() bool) {
	for j.ctx.Err() == nil && !done() {
		j.wait(j.p.w.between(1, maxPollDelay))
	}
}

// stop makes all jobs run to their end. They get nothing but errors from the disk.
func (j *jobs) stop() {
	j.cancel()
	for _, one := range j.live {
		one.stop()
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

// Chunk implements persist.Driver.
func (*jobs) ChunkSize() int { return syncChunk }

// poll is marks.Node.Poll.
func (j *jobs) poll(ctx context.Context, limit time.Duration, done func() bool) (bool, error) {
	end := j.Now().Add(limit)
	j.await(func() bool { return done() || j.Now().After(end) })
	return done(), ctx.Err()
}

// Last implements marks.Catalog.
func (j *jobs) LastPoint() catalog.RecoveryPoint {
	return j.p.w.control.catalog.state.LastRecoveryPoint()
}

// Set implements marks.Catalog.
func (j *jobs) SetPoint(ctx context.Context, next catalog.RecoveryPoint) error {
	w, answered := j.p.w, false
	for ctx.Err() == nil && !answered {
		w.control.catalog.propose(j.p, catalog.NewRecoveryPoint(next), func(catalog.Result) { answered = true })
		j.wait(reproposeAfter)
	}
	return ctx.Err()
}

// handle returns a shard as one job reaches it.
func (j *jobs) handle(i int) *shard.Handle {
	s := j.p.shard(i)
	h := &shard.Handle{Index: i, Mailbox: mailbox.New(), Engine: s.engine}
	h.Mailbox.RegisterHandlers(shardInvoker{j, s}, nil)
	return h
}

// visit runs the messages of a job on a shard, as the shard's actor does.
type shardInvoker struct {
	j *jobs
	s *shardNode
}

// InvokeUserMessage implements actor.MessageInvoker.
func (v shardInvoker) InvokeUserMessage(message any) {
	v.j.wait(v.j.p.w.delay())
	v.j.await(v.s.idle)
	v.s.engine.Run(message.(shard.Func))
	if !v.j.p.dead {
		v.s.settle()
	}
}

// InvokeSystemMessage implements actor.MessageInvoker.
func (shardInvoker) InvokeSystemMessage(any) {}

// EscalateFailure implements actor.MessageInvoker.
func (shardInvoker) EscalateFailure(reason, _ any) {
	debug.PrintStack()
	panic(reason)
}
