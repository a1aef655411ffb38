package engine

import (
	"slices"

	"github.com/troupedb/troupe/shard/keyspace"
)

// Walk copies a shard's data while it serves, see keyspace.Walk. The owner of the shard's mailbox uses it.
type SnapshotScan struct {
	*keyspace.SnapshotScan
	// Moment, if not empty, names the snapshot of all shards that the walk is for. Reached is called at that moment, see Reach.
	SnapshotID      string
	OnSnapshotPoint func() (exact bool)

	e  *Engine
	ks *keyspace.Keyspace
	// early are the sagas that had changed something when the walk had passed all keys. It may have passed keys
	// that they had deleted, so the copy cannot be exact before they have ended.
	earlyWriters []attempt
	generation   uint64 // for which early was noted
	scratch      []attempt
}

// attempt is an attempt of a saga.
type attempt struct {
	saga   SagaID
	number uint64
}

// NewWalk begins a walk over the shard's data. End must follow.
func NewSnapshotScan(e *Engine) *SnapshotScan {
	w := &SnapshotScan{SnapshotScan: keyspace.NewSnapshotScan(e.KS, e.hasUncommittedChanges), e: e, ks: e.KS}
	e.scans = append(e.scans, w)
	return w
}

// End ends the walk.
func (w *SnapshotScan) End() {
	w.Close()
	w.e.scans = slices.DeleteFunc(w.e.scans, func(o *SnapshotScan) bool { return o == w })
}

// Gone tells whether the data that is copied is not the shard's any more.
func (w *SnapshotScan) Invalidated() bool { return w.e.closed || w.e.KS != w.ks }

// Settled tells whether the walk can come to its end now, if little is left: no saga is in the way.
func (w *SnapshotScan) CanFinish() bool {
	if w.Remaining() > 0 || w.e.changes != nil && !w.e.changes.CaughtUp() {
		return false
	}
	if generation := w.Generation(); generation == 0 || generation != w.generation { // 0: what is ahead of it is empty, perhaps by a saga
		w.generation, w.earlyWriters = generation, w.e.branches.appendWriters(w.earlyWriters[:0])
	}
	if len(w.earlyWriters) > 0 {
		w.scratch = w.e.branches.appendWriters(w.scratch[:0])
		w.earlyWriters = slices.DeleteFunc(w.earlyWriters, func(c attempt) bool { return !slices.Contains(w.scratch, c) })
	}
	return len(w.earlyWriters) == 0
}

// changing appends to list the sagas that have changed something on the shard and have not ended.
func (b *branches) appendWriters(list []attempt) []attempt {
	for id, br := range b.live.All() { // the order has no effect
		if !br.journal.Empty() {
			list = append(list, attempt{id, br.attempt})
		}
	}
	return list
}
