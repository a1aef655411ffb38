package migrate

import "github.com/troupedb/troupe/actors/topology"

// Outcome is the result of a move.
type Outcome uint8

// Move outcomes.
const (
	// Undecided means that the move is still in progress.
	Undecided Outcome = iota
	// Committed means that the target is now the primary of the shard or, after a split, of its child.
	Committed
	// Aborted means that the source remains the primary, at the same epoch.
	Aborted
	// SwitchedOver means that the target became the primary by switchover, using the replica that it already had.
	SwitchedOver
	// Superseded means that the shard has changed in some other way. Neither the source's data nor the target's import
	// is valid.
	Superseded
)

var outcomeNames = [...]string{"undecided", "committed", "aborted", "switched_over", "superseded"}

func (o Outcome) String() string { return outcomeNames[o] }

// OutcomeOf determines a move's outcome by comparing the shard's initial and current assignments. This works because
// the epoch increases by one with each change of primary or loss of data, and the assignment names the move that
// delivered the data. The caller may skip assignments, but must never pass one that is older than the last.
//
// In a split, initial is the parent's assignment. The source passes the parent's as current. The target passes the
// child's, which is the parent's while the split runs, and the zero value if there is no child.
func OutcomeOf(initial, current topology.Assignment) Outcome {
	switch {
	case current.Epoch == initial.Epoch && current.MoveID == initial.MoveID:
		return Undecided
	case current.Epoch == initial.Epoch, current.Epoch == 0:
		return Aborted
	case current.Epoch == initial.Epoch+1 && initial.SplitAt != 0 && current.Primary == initial.Primary &&
		current.SinceEpoch == initial.SinceEpoch: // Only a split gives a running primary a new epoch.
		return Committed
	case current.Epoch == initial.Epoch+1 && current.SourceMoveID == initial.MoveID && initial.MoveID != 0:
		return Committed
	case current.Epoch == initial.Epoch+1 && current.Primary == initial.MoveTarget &&
		current.Origin.Kind == topology.OriginSwitchedOver:
		return SwitchedOver
	}
	return Superseded
}
