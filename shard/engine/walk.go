package engine

import (
	"slices"

	"github.com/troupedb/troupe/shard/keyspace"
)

// Walk copies a shard's data while it serves, see keyspace.Walk. The owner of the shard's mailbox uses it.
type SnapshotScan struct {
	*keyspace.SnapshotScan
	// Moment, if not empty, names the snapshot of all shards that the walk is for. Reached is called at that moment, see Reach.
	Moment  string
	Reached func() (exact bool)

	e  *Engine
	ks *keyspace.Keyspace
	// early are the sagas that had changed something when the walk had passed all keys. It may have passed keys
	// that they had deleted, so the copy cannot be exact before they have ended.
	early   []attempt
	lap     uint64 // for which early was noted
	scratch []attempt
}

// attempt is an attempt of a saga.
type attempt struct {
	saga   SagaID
	number uint64
}

// NewWalk begins a walk over the shard's data. End must follow.
func NewSnapshotScan(e *Engine) *SnapshotScan {
	w := &SnapshotScan{SnapshotScan: keyspace.NewSnapshotScan(e.KS, e.held), e: e, ks: e.KS}
	e.scans = append(e.scans, w)
	return w
}

// End ends the walk.
func (w *SnapshotScan) End() {
	w.Close()
	w.e.scans = slices.DeleteFunc(w.e.scans, func(o *SnapshotScan) bool { return o == w })
}

// Gone tells whether the data that is copied is not the shard's any more.
func (w *SnapshotScan) Gone() bool { return w.e.closed || w.e.KS != w.ks }

// Settled tells whether the walk can come to its end now, if little is left: no saga is in the way.
func (w *SnapshotScan) Settled() bool {
	if w.Left() > 0 || w.e.changes != nil && !w.e.changes.Settled() {
		return false
	}
	if lap := w.Lap(); lap == 0 || lap != w.lap { // 0: what is ahead of it is empty, perhaps by a saga
		w.lap, w.early = lap, w.e.branches.changing(w.early[:0])
	}
	if len(w.early) > 0 {
		w.scratch = w.e.branches.changing(w.scratch[:0])
		w.early = slices.DeleteFunc(w.early, func(c attempt) bool { return !slices.Contains(w.scratch, c) })
	}
	return len(w.early) == 0
}

// changing appends to list the sagas that have changed something on the shard and have not ended.
func (b *branches) changing(list []attempt) []attempt {
	for id, one := range b.live.All() { // the order has no effect
		if !one.journal.Empty() {
			list = append(list, attempt{id, one.attempt})
		}
	}
	return list
}
