package migrate

import "github.com/troupedb/troupe/actors/topology"

// Verdict is the outcome of a move.
type Outcome uint8

// The verdicts.
const (
	// Undecided: it is under way.
	Undecided Outcome = iota
	// Committed: the shard is the target's.
	Committed
	// Aborted: the shard is the source's under the epoch that it had.
	Aborted
	// Exchanged: it is the target's, by the copy that this had already.
	SwitchedOver
	// Void: the shard has changed in another way since. Neither the source's data nor the target's copy is
	// valid.
	Superseded
)

var outcomeNames = [...]string{"undecided", "committed", "aborted", "exchanged", "void"}

func (v Outcome) String() string { return outcomeNames[v] }

// Judge tells what has become of a move, from the shard's assignment when it began and the one now. The epoch grows by
// one with each change of the owner and each loss of the data, and the assignment names the move that has brought the
// data. The caller may skip assignments but must not go back to older ones.
func OutcomeOf(initial, current topology.Assignment) Outcome {
	switch {
	case current.Epoch == initial.Epoch && current.MoveID == initial.MoveID:
		return Undecided
	case current.Epoch == initial.Epoch:
		return Aborted
	case current.Epoch == initial.Epoch+1 && current.SourceMoveID == initial.MoveID && initial.MoveID != 0:
		return Committed
	case current.Epoch == initial.Epoch+1 && current.Primary == initial.MoveTarget && current.FromSwitchover():
		return SwitchedOver
	}
	return Superseded
}
