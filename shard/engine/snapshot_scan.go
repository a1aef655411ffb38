package engine

import (
	"slices"

	"github.com/troupedb/troupe/shard/keyspace"
)

// SnapshotScan copies a shard's data while the shard keeps serving; see keyspace.SnapshotScan. Only the holder of the
// shard's mailbox lock may use it.
type SnapshotScan struct {
	*keyspace.SnapshotScan
	// SnapshotID, if not empty, names the cluster-wide snapshot to which the scan belongs. OnSnapshotPoint is called
	// when the shard reaches that snapshot's consistent point; see Engine.ReachSnapshotPoint.
	SnapshotID      string
	OnSnapshotPoint func() (exact bool)
	// MaxPendingBytes, if not 0, limits PendingBytes. A scan that exceeds it is invalidated, and has Overflowed set.
	MaxPendingBytes int
	Overflowed      bool

	e  *Engine
	ks *keyspace.Keyspace
	// earlyWriters lists the sagas that had uncommitted changes when the scan reached the last key. The scan may have
	// missed keys that those sagas had deleted, so the snapshot cannot be consistent until the sagas have ended.
	earlyWriters []attempt
	generation   uint64 // the Generation for which earlyWriters was computed
	scratch      []attempt
}

// attempt identifies one attempt of a saga.
type attempt struct {
	saga   SagaID
	number uint64
}

// NewSnapshotScan starts a scan of the shard's data. The caller must call End.
func NewSnapshotScan(e *Engine) *SnapshotScan {
	s := &SnapshotScan{SnapshotScan: keyspace.NewSnapshotScan(e.KS, e.branches.hasUncommittedChanges), e: e, ks: e.KS}
	e.transfers.scans = append(e.transfers.scans, s)
	return s
}

// End stops the scan and unregisters it from the engine. Later calls do not touch the keyspace, which may have another
// owner by then.
func (s *SnapshotScan) End() {
	if i := slices.Index(s.e.transfers.scans, s); i >= 0 {
		s.Close()
		s.e.transfers.scans = slices.Delete(s.e.transfers.scans, i, i+1)
		s.ks = nil // The scan stays invalid even if the keyspace returns to the shard.
	}
}

// Invalidated reports whether the shard has been closed or the keyspace being scanned has been replaced or narrowed.
func (s *SnapshotScan) Invalidated() bool { return s.e.assignment.closed || s.e.KS != s.ks }

// CanFinish reports whether the scan can be finished now. All keys must have been copied, leaving only pending changes,
// and there must be no unfinished saga that could make the snapshot inconsistent.
func (s *SnapshotScan) CanFinish() bool {
	if s.Remaining() > 0 || s.e.outbox.log != nil && !s.e.outbox.log.CaughtUp() {
		return false
	}
	// Generation 0 here means that the keyspace looks empty ahead of the cursor, possibly only because of a saga's
	// uncommitted changes.
	if generation := s.Generation(); generation == 0 || generation != s.generation {
		s.generation, s.earlyWriters = generation, s.e.branches.appendUncommitted(s.earlyWriters[:0])
	}
	if len(s.earlyWriters) > 0 {
		s.scratch = s.e.branches.appendUncommitted(s.scratch[:0])
		s.earlyWriters = slices.DeleteFunc(s.earlyWriters, func(writer attempt) bool {
			return !slices.Contains(s.scratch, writer)
		})
	}
	return len(s.earlyWriters) == 0
}
