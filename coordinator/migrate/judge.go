package migrate

import "github.com/troupedb/troupe/actors/directory"

// Verdict is the outcome of a move.
type Verdict uint8

// The verdicts.
const (
	// Undecided: it is under way.
	Undecided Verdict = iota
	// Committed: the shard is the target's.
	Committed
	// Aborted: the shard is the source's under the epoch that it had.
	Aborted
	// Exchanged: it is the target's, by the copy that this had already.
	Exchanged
	// Void: the shard has changed in another way since. Neither the source's data nor the target's copy is
	// valid.
	Void
)

var verdictNames = [...]string{"undecided", "committed", "aborted", "exchanged", "void"}

func (v Verdict) String() string { return verdictNames[v] }

// Judge tells what has become of a move, from the shard's assignment when it began and the one now. The epoch grows by
// one with each change of the owner and each loss of the data, and the assignment names the move that has brought the
// data. The caller may skip assignments but must not go back to older ones.
func Judge(begun, now directory.Assignment) Verdict {
	switch {
	case now.Epoch == begun.Epoch && now.MoveID == begun.MoveID:
		return Undecided
	case now.Epoch == begun.Epoch:
		return Aborted
	case now.Epoch == begun.Epoch+1 && now.SourceMoveID == begun.MoveID && begun.MoveID != 0:
		return Committed
	case now.Epoch == begun.Epoch+1 && now.Primary == begun.MoveTarget && now.FromSwitchover():
		return Exchanged
	}
	return Void
}
