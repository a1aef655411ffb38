package placement

import "github.com/troupedb/troupe/actors/topology"

// Reason is why a shard is moved or split, or gets other replicas.
type Reason uint8

// The reasons. Their values are stored in the catalog.
const (
	Orphan    Reason = iota // the shard has no primary
	Evacuate                // its primary is leaving
	Even                    // a member has more than its share of the slots
	Load                    // a member has too much data
	Busy                    // its primary handles too many commands
	Oversized               // it holds too much data; only for splits
	Hot                     // it uses too much of a CPU core; only for splits
	Repair                  // it has too few or too many usable replicas
	Layout                  // its copies are in the wrong zones or not on disks, or its primary has too many links
	Gather                  // the cluster is dense, and it does not have the layout of the hub
)

var reasonNames = [...]string{
	"orphan", "evacuate", "slot_count", "data_size", "command_load", "shard_size", "shard_load", "repair", "layout",
	"gather",
}

// String returns the reason's machine-readable name, or "" for a reason that this version does not know.
func (r Reason) String() string {
	if int(r) >= len(reasonNames) {
		return ""
	}
	return reasonNames[r]
}

// Move gives a shard another primary or other replicas, or splits it.
type Move struct {
	Shard int
	// From and To are the old primary and the new one. They are equal if only the replicas change, and may be equal in
	// a split.
	From, To topology.MemberNumber
	Replicas topology.MemberSet // the replicas at To
	Reason   Reason
	// SplitAt is 0 unless the move is a split, which transfers only the slots from there onward.
	SplitAt int
}

// KeepsPrimary reports whether the move changes only the replicas.
func (m Move) KeepsPrimary() bool { return m.From == m.To && m.SplitAt == 0 }

// Step is a group of moves that must begin together, because a part of them would be no improvement. They have the
// same reason, and either all or none of them keep the primary.
type Step []Move

// Reason returns the reason of the step's moves.
func (s Step) Reason() Reason { return s[0].Reason }
