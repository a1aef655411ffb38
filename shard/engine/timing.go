package engine

import (
	"fmt"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine/stamps"
	"github.com/troupedb/troupe/shard/keyspace"
)

// This file holds a shard's part in giving each call one time; see docs/internals/time.md.

// Timing holds what a coordinator must know about a task in order to check the time that it has chosen for its call.
// All times are in Unix milliseconds, and 0 means none.
type Timing struct {
	// LockedAt is the shard's time when it granted the task's new locks. A task that precedes the choice of the call's
	// time reports it even without new locks, because its steps have run at the shard's time.
	LockedAt int64
	// Stamp is the latest stamp of the newly locked keys. It is reported only if it is not before the call's time.
	Stamp int64
	// NextExpiry is the earliest expiry among the keys and fields that the steps found alive or left alive.
	NextExpiry int64
	// ReadClock means that a step's result depends on the call's time, as that of EXPIRE or TTL does.
	ReadClock bool
	// Ignored means that a shard has found the call's time too far ahead, and runs the steps at its own time instead.
	// That shard reports nothing else.
	Ignored bool
}

// Merge combines the Timing of another task with t.
func (t *Timing) Merge(other Timing) {
	t.LockedAt, t.Stamp = max(t.LockedAt, other.LockedAt), max(t.Stamp, other.Stamp)
	t.NextExpiry = keyspace.EarlierExpiry(t.NextExpiry, other.NextExpiry)
	t.ReadClock, t.Ignored = t.ReadClock || other.ReadClock, t.Ignored || other.Ignored
}

// branchTime is the part of a branch that concerns the time of its call.
type branchTime struct {
	at      int64 // the time at which the steps run, or 0 until a task has carried the call's time
	ignored bool  // see Timing.Ignored
	stamp   int64 // the latest Timing.Stamp of the branch's tasks
	locks   int   // the number of locks that earlier tasks have reported
}

// adoptCallTime handles the call's time when a task arrives. Only the first task that carries it matters, because a
// branch's time must not change.
func (e *Engine) adoptCallTime(b *branch, t *Task) {
	switch {
	case t.Time == 0, b.time.at != 0, b.time.ignored:
	case e.clock.follow(e.KS, t.Time, t.Now):
		b.time.at = t.Time
	default:
		b.time.ignored = true
	}
}

// freezeTime makes commands run at the time of b. A task that precedes the choice of that time runs at the shard's.
func (e *Engine) freezeTime(b *branch) {
	if b.time.ignored && b.time.at == 0 {
		b.time.at = e.KS.Now()
	}
	// If steps ran ahead of the shard's time, a later call could run at an earlier time, and find a key that they have
	// seen expired (time.md, invariants 1 and 2).
	if invariants.Enabled && b.time.at > e.KS.Now() {
		panic(fmt.Sprintf("engine: saga %d runs at %d, but the shard is at %d", b.saga, b.time.at, e.KS.Now()))
	}
	if b.time.at != 0 {
		e.KS.Freeze(b.time.at)
	}
}

// beginTiming starts the Timing of a task that holds all of its locks.
func (e *Engine) beginTiming(b *branch) {
	var stamp int64
	since := b.time.at
	mayBeStamped := since != 0 && e.stamps.Latest() >= since
	total, allKeys := e.branches.locks.Count(uint64(b.saga))
	switch {
	case !mayBeStamped || total == b.time.locks:
	case allKeys:
		stamp = e.stamps.Latest()
	default:
		e.branches.locks.Hashes(uint64(b.saga), b.time.locks, e.KS.Seed(), func(hash uint64) {
			stamp = max(stamp, e.stamps.Find(hash, since))
		})
	}
	e.timing = Timing{}
	if total == b.time.locks && since != 0 {
		return
	}
	if b.time.locks > 0 { // The size of the request bounds the first locks.
		b.memory.locksAndEvents += (total - b.time.locks) * lockBytes
	}
	b.time.locks, e.timing.LockedAt = total, e.KS.Now()
	if stamp = max(stamp, e.KS.Now()-stamps.MaxAge); since != 0 && stamp >= since {
		e.timing.Stamp, b.time.stamp = stamp, max(b.time.stamp, stamp)
	}
}

// endTiming returns the Timing of a task whose steps have run.
func (e *Engine) endTiming(b *branch) Timing {
	if b.time.ignored {
		return Timing{Ignored: true}
	}
	return e.TakeTiming()
}

// TakeTiming returns what the commands since the previous call have added to the Timing.
func (e *Engine) TakeTiming() (timing Timing) {
	timing, e.timing = e.timing, Timing{}
	return timing
}

// noteExpiry adds the key in record r, which may be 0, to Timing.NextExpiry.
func (e *Engine) noteExpiry(r data.Ref) {
	e.timing.NextExpiry = keyspace.EarlierExpiry(e.timing.NextExpiry, e.KS.NextExpiry(r))
}

// noteExpiries adds the keys of a step to Timing.NextExpiry.
func (e *Engine) noteExpiries(s *SagaStep) {
	if s.Key == 0 || !e.KS.MayExpire(s.DB) {
		return
	}
	s.eachName(func(name []byte) {
		var k keyspace.Key
		e.KS.Key(&k, s.DB, name)
		e.noteExpiry(e.KS.PeekIncludingExpired(&k))
	})
}

// stampLockedKeys stamps the keys that a saga is about to unlock.
func (e *Engine) stampLockedKeys(saga SagaID) {
	now := e.KS.Now()
	e.branches.locks.Hashes(uint64(saga), 0, e.KS.Seed(), func(hash uint64) { e.stamps.Add(hash, now) })
	if _, allKeys := e.branches.locks.Count(uint64(saga)); allKeys {
		e.stamps.AddAll(now)
	}
}

// Advance updates the shard's time from the node's clock, and returns it. Both are in Unix milliseconds.
func (e *Engine) Advance(now int64) int64 {
	e.clock.advance(e.KS, now)
	return e.KS.Now()
}

// Follow advances the shard's time to that of an inline call, unless that is too far ahead of now, the node's clock.
func (e *Engine) Follow(callTime, now int64) { e.clock.follow(e.KS, callTime, now) }

// LatestStamp returns the latest stamp of any key, in Unix milliseconds.
func (e *Engine) LatestStamp() int64 { return e.stamps.Latest() }

// Now returns the time of the running call in Unix milliseconds. It records that the command has read the clock, which
// can make a saga restart, so a command should call it only if it needs the result.
func (c *Ctx) Now() int64 {
	c.engine.timing.ReadClock = true
	return c.KS.CallTime()
}

// HasPassed reports whether an expiry, in Unix milliseconds, is no later than the time of the running call. That does
// not count as reading the clock.
func (c *Ctx) HasPassed(expiry int64) bool { return expiry <= c.KS.CallTime() }

// StreamTime is like Now for the IDs and idle times of streams, but never makes a saga restart. It returns a later time
// instead if a key was stamped later than the call's time before the saga locked it.
func (c *Ctx) StreamTime() int64 {
	if b := c.engine.branches.running; b != nil {
		return max(c.KS.CallTime(), b.time.stamp)
	}
	return c.KS.CallTime()
}

// WriteKeyName writes the name of the key in record r as a bulk string. It is for commands that list a shard's keys.
func (c *Ctx) WriteKeyName(r data.Ref) {
	c.engine.noteExpiry(r)
	c.Out.Bulk(c.KS.Arena.Key(r))
}
