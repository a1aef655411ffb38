package saga

import (
	"sync/atomic"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/coordinator/commit"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/slot"
)

// A call whose time turns out to be outdated restarts. It then locks all keys of its earlier attempts before it chooses
// a new time, so it restarts again only if it uses further keys. A script therefore runs on before it restarts, to find
// the keys that it has not reached yet.

const (
	// maxTimeRestarts is the number of restarts after which a call locks all shards, and so cannot restart again.
	maxTimeRestarts = 3
	// maxUsedKeyBytes limits the size of the key names that a call remembers for a restart. A call that has used more
	// locks all shards if it restarts.
	maxUsedKeyBytes = 4 << 20
	// maxOutdatedRounds limits the rounds for which a script runs on. Its steps are limited like those of a rehearsal.
	maxOutdatedRounds = 2048
	// After a restart, the next lockFirstCalls calls of the same command lock their keys first as a precaution.
	// The extra round costs about a fifth of a restart, so this pays off for hot keys and large batches.
	lockFirstCalls = 8
)

// contention counts, for each command, how many of its next calls lock their keys first. It is safe for concurrent use.
type contention []atomic.Int32

// of returns the counter for a call. A batch uses that of its first call.
func (c contention) of(call *Call) *atomic.Int32 {
	if call.Batch != nil {
		call = &call.Batch.Calls[0]
	}
	return &c[call.Cmd.ID]
}

// locksFirst reports whether a new call should lock its keys first, and if so counts it.
func (c contention) locksFirst(call *Call) bool {
	remaining := c.of(call)
	return remaining.Load() > 0 && remaining.Add(-1) >= 0
}

// usedKeys holds the keys that the attempts of a call have locked, if they cannot be derived from its arguments.
type usedKeys struct {
	names       argbuf.Packed
	dbs         []uint8 // the database of each name
	wholeShards []int
	overflowed  bool // Some keys are missing, because there are too many.
}

// add records the keys of steps that have run in the given database.
func (u *usedKeys) add(steps []Step, db int) {
	for i := 0; i < len(steps) && !u.overflowed; i++ {
		if s := &steps[i]; s.Key > 0 && s.Each == nil {
			u.names, u.dbs = u.names.AddOne(s.Args[s.Key]), append(u.dbs, uint8(db))
		} else {
			u.wholeShards = append(u.wholeShards, s.Shard)
		}
		u.overflowed = len(u.names) > maxUsedKeyBytes || len(u.wholeShards) > slot.Count
	}
}

// all yields the name and the database of each key.
func (u *usedKeys) all(yield func(name []byte, db int) bool) {
	rest := u.names
	for _, db := range u.dbs {
		var name []byte
		if name, rest = rest.Next(); !yield(name, int(db)) {
			return
		}
	}
}

// addTo adds the keys to a footprint.
func (u *usedKeys) addTo(f *footprint) {
	for name, db := range u.all {
		f.addKey(name, db)
	}
	for _, i := range u.wholeShards {
		f.wholeShards.Add(i)
	}
}

// checkTime records the Timing of the round that has just completed, if there is one. It aborts the attempt and returns
// false if the call must run again.
func (c *Coordinator) checkTime() bool {
	timing := c.attempt.TakeTiming()
	c.time.observe(timing)
	if timing.LockedAt != 0 && c.discoversKeys {
		c.used.add(c.round.steps, c.run.tx.DB)
	}
	switch {
	case timing.Ignored && c.run.useWorkspace: // The workspace runs at another time than that shard.
		c.run.diverged = true
		c.attempt.Abort(commit.Restarted)
	case !c.time.isOutdated():
		return true
	case c.mayRunOn():
		c.run.outdatedRounds++
		c.run.tx.discardScript()
		return true
	default:
		c.restart()
	}
	return false
}

// mayRunOn reports whether an attempt whose time is outdated continues. It restarts when its run has ended.
func (c *Coordinator) mayRunOn() bool {
	r := c.run
	return r.tx.script != nil && !r.finished && r.outdatedRounds < maxOutdatedRounds && !c.used.overflowed
}

// restart aborts an attempt whose time is outdated.
func (c *Coordinator) restart() {
	// An attempt that has locked all shards first cannot be outdated (time.md, invariant 5).
	if invariants.Enabled && c.restarts >= maxTimeRestarts {
		panic("saga: a call restarts for its time although it has locked all shards")
	}
	if c.restarts > 0 && c.call.Batch != nil && c.run.useWorkspace {
		c.fail(ErrDown) // This splits the batch, whose scripts would otherwise add up their restarts.
		return
	}
	c.restarts, c.locksFirst = c.restarts+1, true
	if !c.discoversKeys {
		c.env.contention.of(c.call).Store(lockFirstCalls)
	}
	c.env.TimeRestarts.Add(1)
	c.attempt.Abort(commit.Restarted)
}

// lockFirst starts an attempt with a round that only takes locks. They are exclusive, because a shared lock is given up
// and taken again if its key expires.
func (c *Coordinator) lockFirst() {
	f := &c.footprint
	f.collect(c.call, c.attempt.Topology().Slots)
	if c.restarts >= maxTimeRestarts || c.used.overflowed {
		f.keys = f.keys[:0]
		for i := range f.slots.Shards() {
			f.wholeShards.Add(i)
		}
	} else {
		c.used.addTo(f)
	}
	c.unlocked, c.sharedLocks = knownLocks{keys: f.keys, wholeShards: f.wholeShards, handoff: c.handoff}, false
	c.enlist(nil, nil)
	c.attempt.Run()
}
