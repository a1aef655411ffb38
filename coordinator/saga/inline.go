package saga

import (
	"math/bits"
	"runtime"
	"slices"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// Runner executes calls inline, on the goroutine of one event loop. It is reusable but not safe for concurrent use.
type Runner struct {
	footprint
	tx         Tx
	locked     shardSet
	heldShards []*shard.Handle // the result buffer of lockedShards

	journaling bool
	committed  bool               // The last call finished and will not be rolled back.
	tooLarge   bool               // The last call was rolled back because it exceeded the reply limit.
	journals   []keyspace.Journal // by shard
	request    engine.Request
	prefetcher keyspace.Prefetcher
	recording  recording
}

// NewRunner returns a Runner for use by one goroutine.
func (e *Env) NewRunner() *Runner {
	return &Runner{
		footprint: e.newFootprint(), locked: e.newShardSet(),
		journals: make([]keyspace.Journal, len(e.Shards)),
	}
}

// maxScratchBytes is the largest buffer for step replies that is kept between calls.
const maxScratchBytes = 1 << 20

// escalate is the panic value that unwinds a program that cannot continue where it is running. An inline call restarts
// in coordinated mode, and a call on an event loop restarts as an actor.
type escalate struct{}

// RolledBack reports whether the call was rolled back. It is meaningful only after Inline has panicked.
func (r *Runner) RolledBack() bool { return !r.committed }

// Inline executes the call on the calling goroutine. It returns false, without any effect, if the call needs a
// coordinator. A panic in the program propagates to the caller.
func (r *Runner) Inline(call *Call) (done bool) {
	r.committed = false
	r.recording.begin()
	if fastPath := r.env.fastPaths[call.Cmd.ID]; fastPath != nil && fastPath(r.env, call) {
		r.dependOnWholeLog()
		r.recording.applyTo(call.Out)
		return true
	}
	r.collect(call)
	if r.needsRemoteShard() || !r.lockShardsWithRetry() {
		return false
	}
	defer r.unlockShards()
	if r.journaling = mayWrite(call); r.mustWait(call.Now) {
		return false
	}
	start, errs := len(call.Out.Buf), call.Out.Errs
	if !r.run(call) {
		if call.Out.Buf, call.Out.Errs = call.Out.Buf[:start], errs; r.tooLarge {
			call.Out.Error(call.Allowance.LimitError())
		}
		return r.tooLarge
	}
	return true
}

// mayWrite reports whether the call may write. Such a call runs with journals, because it must be rolled back if it
// panics or turns out to need a coordinator.
func mayWrite(call *Call) bool {
	if len(call.Queue) == 0 {
		return call.Cmd.Flags&command.ReadOnly == 0
	}
	return slices.ContainsFunc(call.Queue, func(q Queued) bool { return q.Cmd.Flags&command.ReadOnly == 0 })
}

// LoopSafe reports whether the call's program escalates before it would block an event loop for long.
func (e *Env) LoopSafe(call *Call) bool {
	return !e.IsDynamic(call) || e.commands[call.Cmd.ID].LoopSafe
}

// IsDynamic reports whether the call's program may take long or use keys that are not known before it runs.
func (e *Env) IsDynamic(call *Call) bool {
	return e.isDynamic(call.Cmd, call.Args) || slices.ContainsFunc(call.Queue, func(q Queued) bool { return e.isDynamic(q.Cmd, q.Args) })
}

func (r *registry) isDynamic(cmd *command.Info, args [][]byte) bool {
	c := &r.commands[cmd.ID]
	return c.Dynamic && (c.DeclaresKeys == nil || !c.DeclaresKeys(args))
}

// run runs the program. If the call turns out to need a coordinator or exceeds the reply limit, run rolls it back and
// returns false. It also rolls back if the program panics.
func (r *Runner) run(call *Call) (ok bool) {
	t := &r.tx
	t.env, t.exec = r.env, r
	t.Call, t.Cmd, t.Args, t.DB, t.Now, t.Out = call, call.Cmd, call.Args, call.DB, call.Now, call.Out
	t.Nested, t.deferred, t.then = false, t.deferred[:0], Queued{}
	t.scratch = reply.Writer{Buf: t.scratch.Buf[:0], Proto: reply.RESP2}
	if cap(t.scratch.Buf) > maxScratchBytes {
		t.scratch.Buf = nil
	}
	defer func() {
		if ok {
			return
		}
		call.Out.EndLimit()
		r.locked.each(func(i int) {
			e := r.env.Shards[i].Engine
			e.KS.Rollback(&r.journals[i])
			r.recording.events = e.DrainEvents(r.recording.events[:0]) // Discard the events of the rolled-back changes.
		})
		switch p := recover(); p.(type) {
		case nil, escalate:
			r.tooLarge = false
		case tooLarge:
			r.tooLarge = true
		default:
			panic(p)
		}
	}()
	call.Out.Limit(t.ReplyLimit())
	r.env.programs[call.Cmd.ID](t)
	checkLimit(call.Out)
	call.Out.EndLimit()
	if r.committed = true; r.journaling {
		r.locked.each(func(i int) { r.env.Shards[i].Engine.KS.Commit(&r.journals[i]) })
	}
	r.record(call.Out)
	if len(call.Queue) > 0 { // A client that waits for several keys is served from the one that became ready first.
		for i := range r.keys {
			r.env.Shards[r.keys[i].shard].Engine.ServeReadyAfterTxn(r.env.Liveness.Wall)
		}
	}
	r.locked.each(func(i int) { r.env.Shards[i].Engine.ServeReady() })
	for _, f := range t.deferred {
		f()
	}
	return true
}

// lockAttempts is how many times a call tries to lock its shards' mailboxes before it falls back to a coordinator. It
// yields the processor between attempts. Retrying pays off because a coordinated call costs twenty times as much and
// keeps the shards busy, which makes other calls fall back too.
const lockAttempts = 16

func (r *Runner) lockShardsWithRetry() bool {
	for range lockAttempts {
		if r.tryLockShards() {
			return true
		}
		runtime.Gosched()
	}
	return false
}

// tryLockShards locks the mailboxes of all needed shards in index order, or of none.
func (r *Runner) tryLockShards() bool {
	clear(r.locked)
	for w, set := range r.need {
		for ; set != 0; set &= set - 1 {
			i := w*64 + bits.TrailingZeros64(set)
			if !r.env.Shards[i].Mailbox.TryLockSpin() {
				r.unlockShards()
				return false
			}
			r.locked.add(i)
		}
	}
	return true
}

func (r *Runner) unlockShards() {
	c := &r.recording
	r.locked.each(func(i int) { // Flush all shards before another goroutine can lock any of them.
		e := r.env.Shards[i].Engine
		c.invalidations = e.DrainInvalidations(c.invalidations)
		e.Flush()
	})
	if len(c.invalidations) > 0 {
		r.env.Tracking.Invalidate(c.invalidations)
		clear(c.invalidations)
		c.invalidations = c.invalidations[:0]
	}
	for w, set := range r.locked {
		for ; set != 0; set &= set - 1 {
			r.env.Shards[w*64+bits.TrailingZeros64(set)].Mailbox.Unlock()
		}
	}
	clear(r.locked)
}

// needsRemoteShard reports whether any needed shard is on another node.
func (r *Runner) needsRemoteShard() bool {
	for w, set := range r.need {
		for ; set != 0; set &= set - 1 {
			if r.env.Shards[w*64+bits.TrailingZeros64(set)].RemotePrimary() != 0 {
				return true
			}
		}
	}
	return false
}

// mustWait reports whether a saga has locked a key that the call needs, or one of its shards has just moved to another
// node.
func (r *Runner) mustWait(now int64) bool {
	wait := false
	r.locked.each(func(i int) { wait = wait || r.env.Shards[i].Engine.Closed() })
	r.whole.each(func(i int) { wait = wait || r.env.Shards[i].Engine.AnyLocked() })
	if wait {
		return true
	}
	for i := range r.keys {
		k := &r.keys[i]
		if r.env.Shards[k.shard].Engine.MustWait(k.db, k.name, now, !r.journaling) {
			return true
		}
	}
	return false
}

// do implements executor.
func (r *Runner) do(t *Tx, steps []Step, w *reply.Writer) {
	checkLimit(t.Out)
	limitsRound := !w.Limited()
	if limitsRound {
		w.Limit(t.ReplyLimit())
	}
	for i := range steps {
		if i%keyspace.MaxPrefetch == 0 && len(steps)-i > 1 && r.env.Cold.Load() {
			r.prefetch(t, steps[i:])
		}
		s := &steps[i]
		s.from = len(w.Buf)
		r.recording.afterStep(r.step(t, s, w), w)
		s.to = len(w.Buf)
		if w.Exceeded() && t.copiesData(steps, w) {
			panic(escalate{}) // The coordinator exempts such a round from the limit.
		}
		checkLimit(w)
	}
	if limitsRound {
		w.EndLimit()
	}
}

// prefetch warms the CPU cache for the lookups of the next steps, on the shards that this goroutine has locked.
func (r *Runner) prefetch(t *Tx, steps []Step) {
	for i := range steps[:min(len(steps), keyspace.MaxPrefetch)] {
		s := &steps[i]
		if s.Key == 0 || s.Each != nil {
			continue
		}
		in := slot.Of(s.Args[s.Key])
		if at := r.env.Slots.Shard(in); r.locked.has(at) {
			r.prefetcher.Add(r.env.Shards[at].Engine.KS, t.DB, in, s.Args[s.Key])
		}
	}
	r.prefetcher.Fetch()
}

// step runs one step and returns the engine that ran it.
func (r *Runner) step(t *Tx, s *Step, w *reply.Writer) *engine.Engine {
	at, in := s.Shard, uint16(0)
	if s.Key > 0 && s.Each == nil {
		in = slot.Of(s.Args[s.Key])
		at = r.env.Slots.Shard(in)
	}
	e := r.engine(at)
	if s.Each != nil {
		r.stepEach(t, e, s, w)
		return e
	}
	if s.Key > 0 && e.MustWait(t.DB, s.Args[s.Key], t.Now, !r.journaling) || s.Key == 0 && !r.whole.has(at) && e.AnyLocked() {
		panic(escalate{})
	}
	if s.Wait != nil {
		var k keyspace.Key
		e.KS.KeyInSlot(&k, t.DB, in, s.Args[s.Key])
		e.Wait(&k, s.Wait)
		return e
	}
	r.request = engine.Request{Cmd: s.Cmd, DB: t.DB, Slot: in, Key: s.Key, Args: s.Args, Out: w, Now: t.Now, Client: t.clientOf(s), MaxElements: r.env.Slices.MaxInline}
	if r.journaling {
		e.Step(&r.request, &r.journals[at])
	} else {
		e.Step(&r.request, nil)
	}
	if e.Abandoned() {
		panic(escalate{})
	}
	return e
}

// stepEach runs a step on each of several keys.
func (r *Runner) stepEach(t *Tx, e *engine.Engine, s *Step, w *reply.Writer) {
	if e.MustWaitForAny(t.DB, s.Each, t.Now) {
		panic(escalate{})
	}
	r.request = engine.Request{Cmd: s.Cmd, DB: t.DB, Key: s.Key, Args: s.Args, Out: w, Now: t.Now, Client: t.clientOf(s)}
	e.StepEach(&r.request, s.Each, nil)
}

// engine returns the engine of a shard. A computed key can lead to a shard that this goroutine has not locked yet. It
// then locks the shard if that is free, and escalates otherwise.
func (r *Runner) engine(at int) *engine.Engine {
	if !r.locked.has(at) {
		if r.env.Shards[at].RemotePrimary() != 0 || !r.env.Shards[at].Mailbox.TryLockSpin() {
			panic(escalate{})
		}
		if r.locked.add(at); r.env.Shards[at].Engine.Closed() {
			panic(escalate{})
		}
	}
	return r.env.Shards[at].Engine
}

// lockedShards implements executor.
func (r *Runner) lockedShards(t *Tx) []*shard.Handle {
	r.dependOnWholeLog()
	r.heldShards = r.heldShards[:0]
	for i, h := range r.env.Shards {
		switch {
		case !t.Call.includesShard(t.Cmd, i):
		case !r.whole.has(i):
			return nil
		default:
			r.heldShards = append(r.heldShards, h)
		}
	}
	return r.heldShards
}

// runLocal implements executor.
func (r *Runner) runLocal(t *Tx, cmd *command.Info, args [][]byte) {
	if t.Call.Local == nil { // The client is connected to another node.
		panic(escalate{})
	}
	checkLimit(t.Out)
	t.Call.Local.RunLocal(cmd, args, &t.DB, t.Out, t)
}

// mustNotBlock implements executor.
func (r *Runner) mustNotBlock() bool { return true }
