package saga

import (
	"bytes"
	"math/bits"
	"runtime"
	"slices"

	"github.com/troupedb/troupe/actors/timeslice"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/rng"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// Runner executes calls inline, on the goroutine of one event loop. It is reusable but not safe for concurrent use.
type Runner struct {
	// OnScriptCalls, if not nil, replaces Env.OnScriptCalls. It is called on the Runner's goroutine.
	OnScriptCalls func(calls []ScriptCall)

	number uint32 // distinguishes the node's runners; see script.Request.Affinity
	footprint
	nextKey  int             // the index in keys of the key that the next step probably has
	firstKey []byte          // see noteFirstKey
	tx       Tx              // the context passed to the program
	txn      shard.InlineTxn // executes the program's steps

	time callTime
	now  int64 // the node's clock when the time was chosen, in Unix milliseconds
	// stampsReads is set if the call may write or call TIME. See engine.Request.StampsRead.
	stampsReads bool
	hasWaiters  bool // The running call has queued a blocked client.
	// hasLargeReplies is set if a step of the running call refers to a buffer of more than maxScratchBytes.
	hasLargeReplies bool

	committed  bool        // The last call finished and will not be rolled back.
	limitError reply.Error // the reply of the last call that was rolled back, if that was because of a limit
	// lockedTooLate is set if the last attempt was rolled back because it could not add a shard to its footprint.
	lockedTooLate bool

	request engine.Request // the running step
	views   []shard.View   // the result buffer of lockedShards
	tally   inlineTally
}

// NewRunner returns a Runner for use by one goroutine.
func (e *Env) NewRunner() *Runner {
	return &Runner{
		footprint: footprint{env: e}, txn: shard.NewInlineTxn(e.Shards.List(), e.Shards.Tracking),
		number: e.runners.Add(1),
	}
}

// maxScratchBytes is the largest step reply buffer that is kept between calls.
const maxScratchBytes = 1 << 20

// escalate is the panic value that unwinds a program that cannot continue where it is running. An inline call restarts
// in coordinated mode, and a call on an event loop restarts as an actor.
type escalate struct{}

// RolledBack reports whether the call was rolled back. It is meaningful only after Inline has panicked.
func (r *Runner) RolledBack() bool { return !r.committed }

// Inline executes the call on the calling goroutine. It returns false, without any effect, if the call needs a
// coordinator, has met an Obstacle or has been returned (see Delegation). A call that exceeds a limit is rolled
// back too, but Inline replies with an error and returns true. A panic in the program propagates to the caller.
func (r *Runner) Inline(call *Call) (done bool) {
	r.committed, r.txn.Grant, call.Obstacle = false, call.Grant, nil
	if call.Grant != 0 {
		defer func() { r.endGrant(call, done) }()
	}
	if fastPath := r.env.registry.fastPaths[call.Cmd.ID]; fastPath != nil && fastPath(r.env, call) {
		call.Out.WaitForPosition = max(call.Out.WaitForPosition, r.env.Log.ConfirmRead(), r.logEnd())
		return true
	}
	if call.isLarge() {
		return false
	}
	topo := r.env.Topology.Load()
	call.renewScope(topo)
	r.collect(call, topo.Slots)
	r.firstKey = r.firstKey[:0]
	for attempts := 1; !r.needsRemoteShard(); attempts++ {
		r.lockedTooLate = false
		if done = r.attempt(call); done || !r.lockedTooLate && !r.time.isOutdated() || attempts == maxInlineAttempts {
			return done
		}
		// The program has reached a shard that was busy, or had moved on since the time was chosen. Neither can happen
		// to a shard that is locked at the start, and another attempt costs much less than a coordinator. The footprint
		// now includes the shards that the program has reached, and the last attempt locks all shards of the node.
		if r.time.isOutdated() {
			r.env.TimeRestarts.Add(1)
		}
		if attempts == maxInlineAttempts-1 {
			r.addLocalShards()
		}
	}
	return false
}

// endGrant unlocks the keys that were granted to a resumed call, unless its saga is going to need them.
func (r *Runner) endGrant(call *Call, done bool) {
	if done || r.committed {
		r.shards.Each(func(i int) { r.env.Shards.Get(i).Apply(shard.DeclineOffer{Saga: call.Grant, Now: call.Now}) })
	}
}

// maxInlineAttempts is how often a call with computed keys is run inline before it is left to a coordinator.
const maxInlineAttempts = 4

// addLocalShards adds all shards of this node to the footprint.
func (r *Runner) addLocalShards() {
	for i := range r.slots.Shards() {
		if r.env.Shards.Get(i).RemotePrimary() == 0 {
			r.shards.Add(i)
		}
	}
}

// attempt locks the shards of the footprint and runs the call. Its result is that of Inline.
func (r *Runner) attempt(call *Call) (done bool) {
	writes := mayWrite(call)
	r.time, r.hasWaiters = callTime{}, false
	if !r.begin(writes) {
		if !r.keepsTurn(call) {
			call.Obstacle = &Obstacle{Kind: BusyShard, Shard: r.txn.BusyShard()}
		}
		return false
	}
	defer r.txn.End()
	if !r.txn.Matches(r.slots) { // A shard has just moved to another node or changed its slots.
		return false
	}
	r.prefetchFootprint()
	r.chooseTime(call, writes)
	if r.mustWait(call) {
		return false
	}
	r.env.Log.HoldUnconfirmed(call.Out)
	start, errs := len(call.Out.Buf), call.Out.Errs
	if !r.run(call) {
		call.Out.Buf, call.Out.Errs = call.Out.Buf[:start], errs
		if len(r.firstKey) > 0 {
			call.FirstKey = bytes.Clone(r.firstKey)
		}
		if r.limitError != "" {
			call.Out.Error(r.limitError)
		}
		return r.limitError != ""
	}
	return true
}

// chooseTime chooses the time of a call whose shards are locked. It reads the clock only if the call may need
// microseconds, because the time at which the call was submitted serves as well otherwise.
func (r *Runner) chooseTime(call *Call, writes bool) {
	clock, mayCallTime := call.Now*1000, r.env.registry.commands[call.Cmd.ID].Dynamic || !isSimpleExec(call)
	r.stampsReads = writes || mayCallTime
	if mayCallTime {
		clock = r.env.Liveness.wallMicros(call)
	}
	r.now = clock / 1000
	r.time.floor = r.txn.AgreeOnTime(r.now)
	r.time.choose(clock)
}

// addShard extends the call to a shard that is not in its footprint. It returns false if the call must be rolled back.
func (r *Runner) addShard(t *Tx, shard int) bool {
	r.shards.Add(shard)
	if !r.txn.TryAdd(shard, r.slots) {
		r.lockedTooLate = true
		return false
	}
	timing := r.txn.JoinTime(shard, r.time.millis(), r.now)
	if r.env.registry.commands[t.Call.Cmd.ID].StartSlot == nil { // SCAN does not show a single point in time anyway.
		r.time.observe(timing)
	}
	return !r.time.isOutdated()
}

// mayWrite reports whether the call may write. Such a call runs with journals, because it must be rolled back if it
// panics or turns out to need a coordinator.
func mayWrite(call *Call) bool {
	if len(call.Queue) == 0 {
		return call.Cmd.Flags&command.ReadOnly == 0
	}
	return slices.ContainsFunc(call.Queue, func(q Queued) bool { return q.Cmd.Flags&command.ReadOnly == 0 })
}

// isLarge reports whether merely listing the call's keys and steps would take too long for an event loop.
func (c *Call) isLarge() bool {
	const maxArgs = 4 * engine.InlineElements
	n := len(c.Args) + len(c.Watches)
	for i := range c.Queue {
		n += len(c.Queue[i].Args)
	}
	return n > maxArgs
}

// LoopSafe reports whether the call's program escalates before it would block an event loop for long.
func (e *Env) LoopSafe(call *Call) bool {
	safe := func(cmd *command.Info, args [][]byte) bool {
		return !e.isDynamic(cmd, args) || e.registry.commands[cmd.ID].LoopSafe
	}
	return !call.isLarge() && safe(call.Cmd, call.Args) &&
		!slices.ContainsFunc(call.Queue, func(q Queued) bool { return !safe(q.Cmd, q.Args) })
}

// IsDynamic reports whether the call's program may take long or use keys that are not known before it runs.
func (e *Env) IsDynamic(call *Call) bool {
	return e.isDynamic(call.Cmd, call.Args) ||
		slices.ContainsFunc(call.Queue, func(q Queued) bool { return e.isDynamic(q.Cmd, q.Args) })
}

func (e *Env) isDynamic(cmd *command.Info, args [][]byte) bool {
	c := &e.registry.commands[cmd.ID]
	return c.Dynamic && (c.DeclaresKeys == nil || !c.DeclaresKeys(args))
}

// run runs the program. If the call turns out to need a coordinator or exceeds a limit, run rolls it back and
// returns false. It also rolls back if the program panics.
func (r *Runner) run(call *Call) (ok bool) {
	t := &r.tx
	t.env, t.slots, t.time, t.exec, t.random = r.env, r.slots, &r.time, r, *rng.New(call.Seed)
	t.Call, t.Cmd, t.Args, t.DB, t.Out = call, call.Cmd, call.Args, call.DB, call.Out
	t.Nested, t.deferred, t.deferredBytes, t.flushes, t.nextCommand = false, t.deferred[:0], 0, nil, Queued{}
	t.onCommit, t.timeSlice = nil, timeslice.Slice{}
	t.scratch = reply.Writer{Buf: t.scratch.Buf[:0], Proto: reply.RESP2}
	clear(t.stepArgs)
	t.stepArgs = slices.Grow(t.stepArgs[:0], maxReusedStepArgs)
	defer func() {
		t.releaseMemory()
		r.releaseLargeReplies()
		if ok {
			return
		}
		call.Out.EndLimit()
		r.txn.Rollback()
		r.limitError = ""
		switch p := recover().(type) {
		case nil, escalate:
		case needsClient:
			call.Delegation.Returned = true
		case tooLarge:
			r.limitError = call.Limits.LimitError()
		case overLimit:
			r.limitError = p.reason
		default:
			panic(p)
		}
	}()
	t.LimitReply(call.Out)
	r.env.registry.programs[call.Cmd.ID](t)
	checkLimit(call.Out)
	if !r.hasWaiters && r.txn.IndexingWork() > engine.InlineElements {
		panic(escalate{})
	}
	call.Out.EndLimit()
	r.committed = true
	r.countLinked(call)
	r.txn.Commit(call.Out)
	// After an EXEC, serve blocked clients in command order, so that each is served from the key that became ready
	// first.
	if len(call.Queue) > 0 {
		for i := range r.keys {
			r.txn.ServeBlockedOn(r.keys[i].shard, t.wallTime)
		}
	}
	r.txn.ServeBlocked()
	t.runOnCommit()
	for _, f := range t.deferred {
		f()
	}
	clear(t.deferred)
	return true
}

// releaseLargeReplies drops all buffers of a call that has had large replies, because its steps still refer to them.
func (r *Runner) releaseLargeReplies() {
	if r.hasLargeReplies || cap(r.tx.scratch.Buf) > maxScratchBytes {
		r.hasLargeReplies, r.tx.buffers, r.request = false, buffers{}, engine.Request{}
	}
}

// lockAttempts is how many times a call tries to lock its shards' mailboxes before it falls back to a coordinator. The
// call yields the processor between attempts. Retrying pays off because a coordinated call costs twenty times as much
// and keeps the shards busy, which makes other calls fall back too.
const lockAttempts = 16

// begin locks the mailboxes of all needed shards and reports whether it succeeded.
func (r *Runner) begin(writes bool) bool {
	for range lockAttempts {
		if r.txn.TryBegin(r.shards, writes) {
			return true
		}
		runtime.Gosched()
	}
	return false
}

// needsRemoteShard reports whether any needed shard is on another node.
func (r *Runner) needsRemoteShard() bool {
	for w, set := range r.shards {
		for ; set != 0; set &= set - 1 {
			if r.env.Shards.Get(w*64+bits.TrailingZeros64(set)).RemotePrimary() != 0 {
				return true
			}
		}
	}
	return false
}

// mustWait reports whether a saga has locked a key that the call needs.
func (r *Runner) mustWait(call *Call) (wait bool) {
	r.wholeShards.Each(func(i int) { wait = wait || r.txn.ShardBlocked(i) })
	if wait {
		return true
	}
	for i := range r.keys {
		k := &r.keys[i]
		if r.meetsLock(call, k.shard, k.db, k.name) {
			return true
		}
	}
	return false
}

// do implements executor.
func (r *Runner) do(t *Tx, steps []Step, w *reply.Writer) {
	checkLimit(t.Out)
	setsLimit := !w.Limited()
	if setsLimit {
		t.LimitReply(w)
	}
	for i := range steps {
		if i%keyspace.MaxPrefetch == 0 && len(steps)-i > 1 && r.env.Shards.ShouldPrefetch.Load() &&
			!r.wasPrefetched(&steps[i]) {
			r.prefetch(t, steps[i:])
		}
		s := &steps[i]
		s.from = len(w.Buf)
		if r.exceedsBudget(t) || !r.step(t, s, w) {
			panic(escalate{})
		}
		s.to = len(w.Buf)
		r.hasLargeReplies = r.hasLargeReplies || s.to > maxScratchBytes
		if w.Exceeded() && t.fetchesInput(steps, w) {
			panic(escalate{}) // The coordinator exempts such a round from the limit.
		}
		checkLimit(w)
		t.checkReply(w.Buf[s.from:])
	}
	if setsLimit {
		w.EndLimit()
	}
}

// maxInlineStored is the number of bytes that the commands of an inline transaction or script may store. Time does not
// bound them, because COPY shares a large string and only the commit copies it.
const maxInlineStored = 16 << 20

// exceedsBudget reports whether the call must leave its next step to a coordinator. A rollback does not remove waiters,
// or undo what internal calls such as WATCH do outside the data, so those calls are never interrupted.
func (r *Runner) exceedsBudget(t *Tx) bool {
	switch cmd := t.Call.Cmd; {
	case t.Nested, len(t.Call.Queue) > 0:
		return t.isOverdue() || r.txn.Stored() > maxInlineStored
	case r.hasWaiters, cmd.Flags&command.Internal != 0, cmd.Route != command.RouteSaga:
		return false
	}
	return t.isOverdue()
}

// prefetchFootprint warms the CPU cache for the lookups of the call's first keys. Their misses then overlap even if the
// program uses one key at a time, as a script or a transaction does.
func (r *Runner) prefetchFootprint() {
	r.nextKey = 0
	if len(r.keys) < 2 || !r.env.Shards.ShouldPrefetch.Load() {
		return
	}
	for i := range r.keys[:min(len(r.keys), keyspace.MaxPrefetch)] {
		k := &r.keys[i]
		r.txn.QueuePrefetch(k.shard, k.db, k.slot, k.name)
	}
	r.txn.Prefetch()
}

// wasPrefetched reports whether prefetchFootprint has covered the steps that begin with s.
func (r *Runner) wasPrefetched(s *Step) bool {
	return r.nextKey == 0 && len(r.keys) > 1 && s.Key > 0 && r.isNextKey(s.Args[s.Key])
}

func (r *Runner) isNextKey(name []byte) bool {
	return r.nextKey < len(r.keys) && bytes.Equal(name, r.keys[r.nextKey].name)
}

// slotOf returns the slot of a step's key. Most programs use their keys in order, so it is usually known already.
func (r *Runner) slotOf(name []byte) uint16 {
	if !r.isNextKey(name) {
		return slot.In(r.slots, name)
	}
	r.nextKey++
	return r.keys[r.nextKey-1].slot
}

// prefetch warms the CPU cache for the lookups of the next steps, on the shards that this goroutine has locked.
func (r *Runner) prefetch(t *Tx, steps []Step) {
	for i := range steps[:min(len(steps), keyspace.MaxPrefetch)] {
		s := &steps[i]
		if s.Key == 0 || s.Each != nil {
			continue
		}
		keySlot := slot.In(r.slots, s.Args[s.Key])
		r.txn.QueuePrefetch(r.slots.Shard(keySlot), t.DB, keySlot, s.Args[s.Key])
	}
	r.txn.Prefetch()
}

// step runs one step. It returns false if the step cannot run inline.
func (r *Runner) step(t *Tx, s *Step, w *reply.Writer) (ran bool) {
	r.tally.steps++
	shardIndex, keySlot := s.Shard, uint16(0)
	if s.Key > 0 && s.Each == nil {
		keySlot = r.slotOf(s.Args[s.Key])
		shardIndex = r.slots.Shard(keySlot)
	}
	// A computed key can lead to a shard that is not locked yet.
	if !r.txn.Holds(shardIndex) {
		r.noteFirstKey(s)
		if !r.addShard(t, shardIndex) {
			return false
		}
	}
	r.request = engine.Request{
		Cmd: s.Cmd, DB: t.DB, Slot: keySlot, Key: s.Key, Args: s.Args, Out: w, Now: r.now, Client: t.clientOf(s),
		Seed: s.seed, StampsRead: r.stampsReads,
	}
	if s.Wait != nil {
		if r.txn.KeyBlocked(shardIndex, t.DB, s.Args[s.Key], r.now) {
			return false
		}
		r.hasWaiters = true
		r.txn.WaitStep(shardIndex, &r.request, s.Wait, s.Position)
		return true
	}
	if s.Each != nil {
		return r.txn.StepEach(shardIndex, &r.request, s.Each)
	}
	if s.Key == 0 && r.txn.StepBlocked(shardIndex, s.Cmd) {
		return false
	}
	r.request.MaxElements = r.env.Chunks.MaxInline
	if ran = r.txn.Step(shardIndex, &r.request); !ran && s.Key > 0 {
		r.meetsLock(t.Call, shardIndex, t.DB, s.Args[s.Key])
	}
	return ran
}

// lockedShards implements executor.
func (r *Runner) lockedShards(t *Tx) []shard.View {
	r.txn.DependOn(r.logEnd())
	r.views = r.views[:0]
	for i := range r.slots.Shards() {
		switch {
		case !t.Call.includesShard(t.Cmd, i):
		case !r.wholeShards.Has(i):
			return nil
		default:
			r.views = append(r.views, r.env.Shards.Get(i).View())
		}
	}
	return r.views
}

// logEnd returns the position of the node's last log record, or 0 if there is no log. A call that reads shards without
// running steps must hold its reply until this position is committed, because nothing records which changes the call
// has seen.
func (r *Runner) logEnd() uint64 {
	if r.env.Log == nil {
		return 0
	}
	return r.env.Log.Last()
}

// runLocal implements executor.
func (r *Runner) runLocal(t *Tx, cmd *command.Info, args [][]byte) {
	checkLimit(t.Out)
	t.Call.Local.RunLocal(cmd, args, &t.DB, t.Out, t)
	if r.time.isOutdated() {
		panic(escalate{})
	}
}

// mustNotBlock implements executor.
func (r *Runner) mustNotBlock() bool { return true }
