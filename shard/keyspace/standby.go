package keyspace

import (
	"strings"

	"github.com/troupedb/troupe/shard/data"
)

// In a standby cluster, each keyspace stores which restore point its keys belong to; see package standby. That position
// changes in the same transaction as the keys, and is transferred as an operation, so the two always agree.

// StandbyObserver is an Observer that must also know when the standby position changes.
type StandbyObserver interface {
	// StandbyPosition reports that the position is about to be replaced by next.
	StandbyPosition(next string)
}

// StandbyPosition returns the argument of the last call to SetStandbyPosition, or "" if there has been none.
func (ks *Keyspace) StandbyPosition() string { return ks.standbyPosition }

// PartialPrefix begins the position of a keyspace that is being loaded. The keyspace interprets nothing else in it.
const PartialPrefix = "partial "

// HasStandbyPoint reports whether the keyspace has a position, and is not being loaded.
func (ks *Keyspace) HasStandbyPoint() bool {
	return ks.standbyPosition != "" && !strings.HasPrefix(ks.standbyPosition, PartialPrefix)
}

// SetStandbyPosition replaces the position. A saga must hold the lock on all keys to call it, because a SnapshotScan
// could otherwise copy a position that is then rolled back.
func (ks *Keyspace) SetStandbyPosition(next string) {
	if previous := ks.standbyPosition; ks.journal != nil {
		ks.AddUndo(func() { ks.SetStandbyPosition(previous) })
	}
	for _, o := range ks.observers {
		if o, ok := o.(StandbyObserver); ok {
			o.StandbyPosition(next)
		}
	}
	ks.standbyPosition = next
}

// StandbyPosition implements StandbyObserver.
func (r *Recorder) StandbyPosition(next string) {
	r.ops = append(appendTextLength(append(r.ops, opStandbyPosition), len(next)), next...)
}

// copyStandbyPosition copies the position, unless the copy already has it.
func (s *SnapshotScan) copyStandbyPosition() {
	if s.standbyPosition != s.ks.standbyPosition {
		s.standbyPosition = s.ks.standbyPosition
		s.changes.StandbyPosition(s.standbyPosition)
	}
}

// AppendSlotDeletions appends operations that delete the keys that a database has in a slot.
func (ks *Keyspace) AppendSlotDeletions(ops []byte, db int, keySlot uint16) []byte {
	if ks.SlotLen(db, keySlot) > 0 {
		ks.dbs[db].tables[int(keySlot)-ks.first].Each(func(r data.Ref) bool {
			ops = appendText(append(ops, opDelete, byte(db)), ks.Arena.Key(r))
			return true
		})
	}
	return ops
}
