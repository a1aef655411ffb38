package shard

import (
	"fmt"
	"math"
	"math/bits"
	"slices"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// InlineTxn runs a transaction across several shards of this node on the calling goroutine. It holds the mailbox locks
// of all its shards, so it is isolated without taking any key locks. Its changes form one log record.
//
// A transaction consists of TryBegin, any number of steps, either Commit or Rollback, and End. Unless noted otherwise,
// a method that takes a shard number requires the transaction to have locked that shard. An InlineTxn can be reused,
// but is not safe for concurrent use.
type InlineTxn struct {
	// Grant, if not 0, is the saga whose granted keys the transaction may use; see engine.Engine.Grantee.
	Grant engine.SagaID

	list     *List
	shards   []*Handle // the contents of list when the transaction began
	tracking *engine.Tracking
	writes   bool // the transaction may write, so its steps are journaled
	// held lists the locked shards. Its spare capacity keeps their journals for reuse, so a transaction on n shards
	// always uses the first n journals, which stay in the CPU cache.
	held      []heldShard
	position  []uint16 // for each shard, one more than its index in held, or 0
	scratch   engine.Ctx
	busyShard int   // see BusyShard
	stored    int64 // see Stored

	replyPosition uint64        // the log position that the reply depends on; see reply.Writer.WaitForPosition
	events        engine.Events // keyspace events, published in order once the changes are logged

	// These buffers are kept between transactions to avoid allocations.
	invalidations []engine.Invalidation
	logs          []*changelog.Shard
	feeds         []*feed.Shard
	prefetcher    keyspace.Prefetcher
}

type heldShard struct {
	*Handle
	journal *keyspace.Journal
}

// NewInlineTxn returns an InlineTxn for a node's shards. tracking is nil if no client can cache keys.
func NewInlineTxn(shards *List, tracking *engine.Tracking) InlineTxn {
	return InlineTxn{list: shards, tracking: tracking}
}

// TryBegin locks the given shards in ascending order and reports whether it succeeded. On failure, it leaves no shard
// locked. The transaction can roll back its changes only if writes is true.
func (t *InlineTxn) TryBegin(shards Set, writes bool) bool {
	if all := t.list.All(); len(all) != len(t.shards) {
		t.shards, t.position = all, make([]uint16, len(all))
	}
	t.writes, t.stored, t.replyPosition, t.events = writes, 0, 0, t.events[:0]
	shards.Each(func(i int) { t.shards[i].prefetchForLock() })
	for w, word := range shards {
		for ; word != 0; word &= word - 1 {
			h := t.shards[w*64+bits.TrailingZeros64(word)]
			if !h.TryLock() && !t.waitFor(h.mailbox.TryLockWait) {
				t.busyShard = h.Index
				t.End()
				return false
			}
			t.hold(h)
		}
	}
	return true
}

// BusyShard returns the shard that the last failed TryBegin could not lock.
func (t *InlineTxn) BusyShard() int { return t.busyShard }

// waitFor calls lock, which waits for a busy shard, and meanwhile marks the transaction's shards as blocked.
func (t *InlineTxn) waitFor(lock func() bool) (locked bool) {
	for _, s := range t.held {
		s.mailbox.SetBlocked(true)
	}
	locked = lock()
	for _, s := range t.held {
		s.mailbox.SetBlocked(false)
	}
	return locked
}

// hold adds a shard that has just been locked to the transaction.
func (t *InlineTxn) hold(h *Handle) {
	h.engine.PrefetchForCommand(t.writes)
	n := len(t.held)
	t.held = slices.Grow(t.held, 1)[:n+1]
	t.held[n].Handle = h
	if t.held[n].journal == nil {
		t.held[n].journal = new(keyspace.Journal)
	}
	t.position[h.Index] = uint16(n + 1)
}

// Holds reports whether the transaction has locked a shard.
func (t *InlineTxn) Holds(shard int) bool { return t.position[shard] != 0 }

// TryAdd extends the transaction to a shard that it does not hold yet. It returns false if the shard is busy or does
// not match slots (see Matches), in which case the transaction must roll back. The shard may stay locked until End.
func (t *InlineTxn) TryAdd(shard int, slots *topology.Slots) bool {
	h := t.shards[shard]
	h.prefetchForLock()
	if h.RemotePrimary() != 0 || !h.TryLock() && !t.waitFor(h.mailbox.TryLockOutOfOrder) {
		return false
	}
	t.hold(h)
	return h.matches(slots)
}

func (t *InlineTxn) engine(shard int) *engine.Engine { return t.shards[shard].lockedEngine() }

// Matches reports whether all of the transaction's shards are open and have the ranges and key patterns of slots. An
// inline transaction has no epochs, so this is how it detects that it was planned with another topology than its shards
// have.
func (t *InlineTxn) Matches(slots *topology.Slots) bool {
	return !slices.ContainsFunc(t.held, func(s heldShard) bool { return !s.matches(slots) })
}

func (h *Handle) matches(slots *topology.Slots) bool {
	e := h.lockedEngine()
	if e.Closed() {
		return false
	}
	first, count, _ := e.KS.Params()
	wantFirst, wantCount := slots.Range(h.Index)
	return first == wantFirst && count == wantCount &&
		e.KS.KeyPatterns().Generation() == slots.KeyPatterns().Generation()
}

// AgreeOnTime returns the time at which the transaction runs, which is the latest of now and the times of its shards,
// and advances the shards to it. now is the node's clock. Both are in Unix milliseconds.
func (t *InlineTxn) AgreeOnTime(now int64) int64 {
	earliest, latest := int64(math.MaxInt64), now
	for _, s := range t.held {
		shardTime := s.engine.Advance(now)
		earliest, latest = min(earliest, shardTime), max(latest, shardTime)
		// An inline call checks no stamps, so its time must cover all of them (time.md, invariant 3).
		if invariants.Enabled && !s.engine.Closed() && s.engine.LatestStamp() > latest {
			panic(fmt.Sprintf("shard %d has a stamp at %d, after its time %d",
				s.Index, s.engine.LatestStamp(), shardTime))
		}
	}
	if earliest < latest {
		for _, s := range t.held {
			s.engine.Follow(latest, now)
		}
	}
	return latest
}

// JoinTime advances a shard that TryAdd has added to the time that AgreeOnTime has returned. It describes the shard as
// if all of its keys had just been locked and were about to expire, because an inline step reports no Timing.
func (t *InlineTxn) JoinTime(shard int, at, now int64) engine.Timing {
	e := t.engine(shard)
	e.Follow(at, now)
	return engine.Timing{LockedAt: e.Advance(now), Stamp: e.LatestStamp(), NextExpiry: at + 1}
}

// ShardBlocked reports whether a saga's lock prevents the transaction from using all keys of a shard.
func (t *InlineTxn) ShardBlocked(shard int) bool { return t.engine(shard).AnyLocked() }

// StepBlocked reports whether the transaction must not run a step without a key on a shard.
func (t *InlineTxn) StepBlocked(shard int, cmd *command.Info) bool {
	if cmd.Flags&command.ReadsIndex != 0 {
		return t.engine(shard).IndexBlocked()
	}
	return t.ShardBlocked(shard)
}

// KeyBlocked reports whether a saga's lock prevents the transaction from using a key at time now.
func (t *InlineTxn) KeyBlocked(shard, db int, name []byte, now int64) bool {
	e := t.engine(shard)
	return e.MustWait(db, name, now, !t.writes) && !t.hasGrant(e, db, name)
}

func (t *InlineTxn) hasGrant(e *engine.Engine, db int, name []byte) bool {
	return t.Grant != 0 && e.Grantee(db, name) == t.Grant
}

// HasRemoteWaiter is engine.Engine.HasRemoteWaiter for one of the transaction's shards.
func (t *InlineTxn) HasRemoteWaiter(shard, db int, name []byte) bool {
	return t.engine(shard).HasRemoteWaiter(db, name)
}

// AwaitedBy is engine.Engine.AwaitedBy for one of the transaction's shards.
func (t *InlineTxn) AwaitedBy(shard, db int, name []byte, match func(engine.SagaID) bool) bool {
	return t.engine(shard).AwaitedBy(db, name, match)
}

// QueuePrefetch queues a key for the next Prefetch. It does nothing if the transaction does not hold the key's shard.
func (t *InlineTxn) QueuePrefetch(shard, db int, slot uint16, name []byte) {
	if t.Holds(shard) {
		t.prefetcher.Add(t.engine(shard).KS, db, slot, name)
	}
}

// Prefetch starts loading the memory that lookups of the queued keys will read.
func (t *InlineTxn) Prefetch() { t.prefetcher.Fetch() }

// Step runs a command on a shard. It returns false, without any effect, if a saga has locked the command's key or the
// command exceeds r.MaxElements. For a command without a key, the caller must have checked StepBlocked.
func (t *InlineTxn) Step(shard int, r *engine.Request) (ran bool) {
	e := t.engine(shard)
	if r.Key > 0 && e.MustWait(r.DB, r.Args[r.Key], r.Now, !t.writes) && !t.hasGrant(e, r.DB, r.Args[r.Key]) {
		return false
	}
	r.Scratch = &t.scratch
	if t.writes {
		before := e.KS.Arena.Footprint()
		e.Step(r, t.journal(shard))
		t.stored += max(e.KS.Arena.Footprint()-before, 0)
	} else {
		e.Step(r, nil)
	}
	if e.Abandoned() {
		return false
	}
	t.collectEffects(e, r.Out)
	return true
}

// journal returns the transaction's journal for a shard, or nil if it only reads.
func (t *InlineTxn) journal(shard int) *keyspace.Journal {
	if !t.writes {
		return nil
	}
	return t.held[t.position[shard]-1].journal
}

// Stored returns the number of bytes that the steps have added to the data, which Commit has to log.
func (t *InlineTxn) Stored() int64 { return t.stored }

// IndexingWork estimates the elements that Commit has to index.
func (t *InlineTxn) IndexingWork() (elements int) {
	for i := 0; t.writes && i < len(t.held); i++ {
		elements += t.held[i].engine.IndexingWork(0)
	}
	return elements
}

// StepEach runs a read-only command on each of several keys of a shard; see engine.Engine.StepEach. It returns false,
// without any effect, if a saga has locked one of the keys.
func (t *InlineTxn) StepEach(shard int, r *engine.Request, names argbuf.Packed) (ran bool) {
	e := t.engine(shard)
	if e.MustWaitForAny(r.DB, names, r.Now) {
		return false
	}
	r.Scratch = &t.scratch
	e.StepEach(r, names, t.journal(shard))
	t.collectEffects(e, r.Out)
	return true
}

// collectEffects adds a step's log dependency and keyspace events to the transaction. out holds the step's reply.
func (t *InlineTxn) collectEffects(e *engine.Engine, out *reply.Writer) {
	if e.Changelog() != nil {
		t.replyPosition = max(t.replyPosition, out.WaitForPosition)
	}
	t.events = e.DrainEvents(t.events)
}

// WaitStep queues a blocked client on the key of r; see engine.Engine.WaitStep. The caller must have checked
// KeyBlocked.
func (t *InlineTxn) WaitStep(shard int, r *engine.Request, w *engine.Waiter, position uint64) {
	e := t.engine(shard)
	var k keyspace.Key
	e.KS.KeyInSlot(&k, r.DB, r.Slot, r.Args[r.Key])
	e.WaitStep(&k, w, position, r.Out)
}

// DependOn makes the transaction's reply wait until the log is committed up to position.
func (t *InlineTxn) DependOn(position uint64) { t.replyPosition = max(t.replyPosition, position) }

// Commit makes the changes final, appends them to the log, and publishes their keyspace events. It also tags the reply
// in out with the log position that must be committed before the reply is sent. The caller must then call ServeBlocked.
func (t *InlineTxn) Commit(out *reply.Writer) {
	t.logs, t.feeds = t.logs[:0], t.feeds[:0]
	for _, s := range t.held {
		if t.writes {
			s.engine.KS.Commit(s.journal)
		}
		if f := s.engine.Feed(); f != nil {
			t.feeds = append(t.feeds, f)
		}
		if l := s.engine.Changelog(); l != nil {
			t.logs = append(t.logs, l)
		}
	}
	if len(t.logs) > 0 {
		out.WaitForPosition = max(out.WaitForPosition, t.replyPosition, changelog.AppendCombined(t.logs))
	}
	if t.writes && len(t.held) > 0 {
		version := t.held[0].engine.Version() // It is read once, so that a search sees all of the changes or none.
		for _, s := range t.held {
			s.engine.IndexInlineTxn(version)
		}
	}
	if len(t.feeds) > 0 {
		feed.FlushCombined(t.feeds)
	}
	if len(t.events) > 0 {
		// Any engine will do: they share one publisher, and no lock is needed.
		t.shards[0].engine.PublishEvents(t.events)
	}
}

// ServeBlocked serves the blocked clients whose keys were made ready by the committed transaction.
func (t *InlineTxn) ServeBlocked() {
	for _, s := range t.held {
		s.engine.ServeReady()
	}
}

// ServeBlockedOn serves the blocked clients of a single shard, which lets the caller choose the order of the shards. If
// now is not nil, it is called for the current time, because a key may have expired while the transaction ran.
func (t *InlineTxn) ServeBlockedOn(shard int, now func() int64) {
	t.engine(shard).ServeReadyAfterTxn(now)
}

// Rollback undoes the transaction's changes and discards their keyspace events.
func (t *InlineTxn) Rollback() {
	for _, s := range t.held {
		changed := !s.journal.Empty()
		s.engine.KS.Rollback(s.journal)
		if l := s.engine.Changelog(); l != nil && changed {
			l.DiscardChanges()
		}
		if changed && s.engine.KS.Indexed {
			s.engine.KS.IndexSource.Abort(0)
		}
		t.events = s.engine.DrainEvents(t.events[:0])
	}
}

// End invalidates the changed keys in client-side caches and unlocks all shards.
func (t *InlineTxn) End() {
	for _, s := range t.held { // Flush all shards before another goroutine can lock any of them.
		t.invalidations = s.engine.DrainInvalidations(t.invalidations)
		s.engine.FlushEffects()
	}
	if len(t.invalidations) > 0 {
		t.tracking.Invalidate(t.invalidations)
		clear(t.invalidations)
		t.invalidations = t.invalidations[:0]
	}
	for _, s := range t.held {
		t.position[s.Index] = 0
		s.Unlock()
	}
	t.held = t.held[:0]
}
