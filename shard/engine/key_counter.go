package engine

import (
	"math/bits"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/keyspace"
)

// KeyCounter counts the keys in all shards of a node, so that DBSIZE does not have to query each shard. A shard marks
// the counter as dirty before its number of keys changes, and publishes the new count when the command or its saga
// branch ends. A reader that finds no dirty mark therefore never sees a partial command, transaction or saga.
type KeyCounter struct {
	stripes [keyCounterStripes]keyCounterStripe
	open    atomic.Int64 // number of shards that are open on this node
}

const (
	// keyCounterStripes is the number of stripes. Striping reduces contention between event loops that create keys.
	keyCounterStripes = 16
	// dirtyMask selects the low bits of keyCounterStripe.state, which count dirty marks. Each shard holds at most one
	// mark. The higher bits count changes.
	dirtyMask = 1<<16 - 1
	// maxReadAttempts is how many times a reader tries to find the counter clean. A dirty mark usually lasts less than
	// a microsecond.
	maxReadAttempts = 8
)

// keyCounterStripe holds the counts of a subset of the shards. It is padded to avoid false sharing.
type keyCounterStripe struct {
	state atomic.Uint64
	keys  [keyspace.Databases]atomic.Int64
	_     [56]byte
}

// Keys returns the number of keys in a database. ok is false if the counter stays dirty, or if the number of open
// shards on this node differs from wantOpen.
func (c *KeyCounter) Keys(db, wantOpen int) (n int64, ok bool) {
	if c == nil {
		return 0, false
	}
	for range maxReadAttempts {
		if n, open, ok := c.trySum(db); ok {
			return n, open == int64(wantOpen)
		}
	}
	return 0, false
}

// KeyCounts is a consistent snapshot of a KeyCounter.
type KeyCounts struct {
	Keys    [keyspace.Databases]int64
	Open    int64  // number of shards that are open on this node
	Changes uint64 // increases whenever a count may have changed
}

// Snapshot returns the counts of all databases. ok is false if the counter stays dirty.
func (c *KeyCounter) Snapshot() (counts KeyCounts, ok bool) {
	if c == nil {
		return counts, false
	}
	for range maxReadAttempts {
		if counts, ok = c.trySnapshot(); ok {
			return counts, true
		}
	}
	return counts, false
}

func (c *KeyCounter) trySnapshot() (counts KeyCounts, ok bool) {
	changes := func() (sum uint64) {
		for i := range c.stripes {
			state := c.stripes[i].state.Load()
			sum += state / (dirtyMask + 1)
			if state&dirtyMask != 0 {
				return 0
			}
		}
		return sum + 1
	}
	if counts.Changes = changes(); counts.Changes == 0 {
		return counts, false
	}
	for i := range c.stripes {
		for db := range counts.Keys {
			counts.Keys[db] += c.stripes[i].keys[db].Load()
		}
	}
	counts.Open = c.open.Load()
	return counts, changes() == counts.Changes
}

// trySum adds up the stripes' counts for one database, and counts the open shards. Like a seqlock reader, it reads each
// stripe's state before and after, and ok is true only if all were clean and none has changed.
func (c *KeyCounter) trySum(db int) (n, open int64, ok bool) {
	var seen [keyCounterStripes]uint64
	for i := range c.stripes {
		stripe := &c.stripes[i]
		if seen[i] = stripe.state.Load(); seen[i]&dirtyMask != 0 {
			return 0, 0, false
		}
		n += stripe.keys[db].Load()
	}
	open = c.open.Load()
	for i := range c.stripes {
		if c.stripes[i].state.Load() != seen[i] {
			return 0, 0, false
		}
	}
	return n, open, true
}

// shardKeyCounts is a shard's contribution to the node's KeyCounter.
type shardKeyCounts struct {
	stripe  *keyCounterStripe // nil if there is no KeyCounter
	counter *KeyCounter
	dirty   bool
	written bool // a command or a saga may have written since the last publish
	open    bool
	keys    [keyspace.Databases]int64
}

// Register adds a shard to the counter. The shard must be empty.
func (c *KeyCounter) Register(shard int, e *Engine) {
	e.keyCounts = shardKeyCounts{stripe: &c.stripes[shard%keyCounterStripes], counter: c, open: !e.Closed()}
	if !e.Closed() {
		c.open.Add(1)
	}
	e.KS.DirtyCounts, e.KS.BeforeCountChange = 0, e.keyCounts.markDirty
}

// markDirty signals to readers of the KeyCounter that the shard's counts may be about to change.
func (c *shardKeyCounts) markDirty() {
	c.written = true
	c.markTentatively()
}

// markTentatively is like markDirty, but the mark counts as a change only if the counts turn out to be affected. It is
// for background work, which would otherwise change KeyCounts.Changes many times per second on an idle node. A saga
// always counts as a change, because it may be changing the counts of other nodes.
func (c *shardKeyCounts) markTentatively() {
	if c.stripe != nil && !c.dirty {
		c.dirty = true
		c.stripe.state.Add(1)
	}
}

// publish brings the KeyCounter up to date and removes the dirty mark. A shard that is not open counts as empty.
func (c *shardKeyCounts) publish(ks *keyspace.Keyspace, open bool) {
	changed := ks.DirtyCounts
	if open != c.open {
		c.open, changed = open, 1<<keyspace.Databases-1
		if open {
			c.counter.open.Add(1)
		} else {
			c.counter.open.Add(-1)
		}
	}
	release := ^uint64(0) // removes one dirty mark
	if changed != 0 || c.written {
		release = dirtyMask // also adds one change
	}
	for ; changed != 0; changed &= changed - 1 {
		db := bits.TrailingZeros32(changed)
		count := int64(0)
		if c.open {
			count = int64(ks.Len(db))
		}
		if count != c.keys[db] {
			c.stripe.keys[db].Add(count - c.keys[db])
			c.keys[db] = count
		}
	}
	ks.DirtyCounts, c.dirty, c.written = 0, false, false
	c.stripe.state.Add(release)
}
