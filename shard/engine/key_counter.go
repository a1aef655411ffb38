package engine

import (
	"math/bits"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/keyspace"
)

// Tally counts the keys of all shards of a node, so that DBSIZE need not ask each shard. A shard
// marks the tally before the number of its keys changes, and updates the count at the end of its
// command, or of its part in a saga. A reader that finds no mark sees all of every command,
// transaction and saga, or nothing of it.
type KeyCounter struct {
	stripes [keyCounterStripes]keyCounterStripe
	open    atomic.Int64 // shards that are open on this node
}

const (
	// tallyParts is how many parts there are, so that event loops that create keys rarely
	// contend.
	keyCounterStripes = 16
	// tallyMarks are the bits of tallyPart.state that count marks, at most one a shard. The bits
	// above count changes.
	dirtyMask = 1<<16 - 1
	// tallyLooks is how often Keys tries to find no mark. A mark usually lasts less than a
	// microsecond.
	maxReadAttempts = 8
)

// tallyPart has the counts of some shards, on its own cache lines.
type keyCounterStripe struct {
	state atomic.Uint64
	keys  [keyspace.Databases]atomic.Int64
	_     [56]byte
}

// Keys returns how many keys a database has. ok is false if marks prevent that, or if this node does
// not have that many open shards.
func (t *KeyCounter) Keys(db, shards int) (n int64, ok bool) {
	if t == nil {
		return 0, false
	}
	for range maxReadAttempts {
		if n, ok = t.trySum(db); ok {
			return n, t.open.Load() == int64(shards)
		}
	}
	return 0, false
}

// TallyView is a tally at one moment.
type KeyCounts struct {
	Keys    [keyspace.Databases]int64
	Open    int64  // shards that are open on this node
	Changes uint64 // grows whenever a number may have changed
}

// View reads the tally. ok is false if marks prevent that.
func (t *KeyCounter) Snapshot() (v KeyCounts, ok bool) {
	if t == nil {
		return v, false
	}
	for range maxReadAttempts {
		if v, ok = t.trySnapshot(); ok {
			return v, true
		}
	}
	return v, false
}

func (t *KeyCounter) trySnapshot() (v KeyCounts, ok bool) {
	changes := func() (sum uint64) {
		for i := range t.stripes {
			state := t.stripes[i].state.Load()
			sum += state / (dirtyMask + 1)
			if state&dirtyMask != 0 {
				return 0
			}
		}
		return sum + 1
	}
	if v.Changes = changes(); v.Changes == 0 {
		return v, false
	}
	for i := range t.stripes {
		for db := range v.Keys {
			v.Keys[db] += t.stripes[i].keys[db].Load()
		}
	}
	v.Open = t.open.Load()
	return v, changes() == v.Changes
}

// look adds up the parts. It reads their states before and after: if none has changed the sum is of
// one moment.
func (t *KeyCounter) trySum(db int) (n int64, ok bool) {
	var seen [keyCounterStripes]uint64
	for i := range t.stripes {
		p := &t.stripes[i]
		if seen[i] = p.state.Load(); seen[i]&dirtyMask != 0 {
			return 0, false
		}
		n += p.keys[db].Load()
	}
	for i := range t.stripes {
		if t.stripes[i].state.Load() != seen[i] {
			return 0, false
		}
	}
	return n, true
}

// tallied is what a shard has added to the node's tally.
type shardKeyCounts struct {
	stripe  *keyCounterStripe // nil: there is no tally
	counter *KeyCounter
	dirty   bool
	open    bool
	keys    [keyspace.Databases]int64
}

// Join adds a shard to the tally, which must be open and empty.
func (t *KeyCounter) Register(shard int, e *Engine) {
	e.keyCounts = shardKeyCounts{stripe: &t.stripes[shard%keyCounterStripes], counter: t, open: true}
	t.open.Add(1)
	e.KS.DirtyCounts, e.KS.BeforeCountChange = 0, e.markCountsDirty
}

// mark tells readers of the tally that the shard's counts may be about to change.
func (e *Engine) markCountsDirty() {
	if t := &e.keyCounts; t.stripe != nil && !t.dirty {
		t.dirty = true
		t.stripe.state.Add(1)
	}
}

// Settle updates the node's log and the tally. The owner of the shard's mailbox calls it after its
// last command, before it releases the mailbox. While sagas that may write hold locks here the mark stays.
func (e *Engine) Flush() {
	e.appendLog()
	if e.limited {
		e.reportMemory(e.memory.granularity.Load())
	}
	if len(e.tracking.pending) > 0 {
		e.tracking.node.Invalidate(e.tracking.drain(nil))
	}
	if e.keyCounts.dirty && (e.locks.Len() == 0 || e.hasOnlyReaders()) {
		e.publishKeyCounts()
	}
}

// onlyRead tells whether all sagas that have a part here only read.
func (e *Engine) hasOnlyReaders() bool {
	return e.branches.writers == 0 && !e.sealing
}

func (e *Engine) publishKeyCounts() {
	t := &e.keyCounts
	changed := e.KS.DirtyCounts
	if open := !e.closed; open != t.open {
		t.open, changed = open, 1<<keyspace.Databases-1
		if open {
			t.counter.open.Add(1)
		} else {
			t.counter.open.Add(-1)
		}
	}
	for ; changed != 0; changed &= changed - 1 {
		db := bits.TrailingZeros32(changed)
		now := int64(0)
		if t.open {
			now = int64(e.KS.Len(db))
		}
		if now != t.keys[db] {
			t.stripe.keys[db].Add(now - t.keys[db])
			t.keys[db] = now
		}
	}
	e.KS.DirtyCounts, t.dirty = 0, false
	t.stripe.state.Add(dirtyMask) // one mark less, one change more
}
