package placement

import (
	"github.com/troupedb/troupe/actors/topology"
)

// tolerance sets the tolerated imbalance: a member may exceed the mean by 1/tolerance. Loads change constantly, and a
// move costs more than a small difference does.
const tolerance = 10

// maxLoad caps a shard's load and command rate, so that sums over all shards cannot overflow.
const maxLoad = 1 << 48

// MayHandOff reports whether from, which is stopping, may give its shards to the member to. Shards that are on a disk
// must stay on one, because the whole cluster may be stopping.
func MayHandOff(from, to *topology.Member) bool { return from.DiskID == 0 || to.DiskID != 0 }

// Reason is why a shard is moved or split.
type Reason uint8

// Reasons for a move, most urgent first.
const (
	Orphan    Reason = iota // the shard has no primary
	Evacuate                // its primary is leaving
	Even                    // its primary has too many slots
	Load                    // its primary has too much data
	Busy                    // its primary handles too many commands
	Oversized               // it holds too much data; only for splits
	Hot                     // it uses too much of a CPU core; only for splits
)

var reasonNames = [...]string{
	"orphan", "evacuate", "slot_count", "data_size", "command_load", "shard_size", "shard_load",
}

// String returns the reason's machine-readable name, or "" for a reason that this version does not know.
func (r Reason) String() string {
	if int(r) >= len(reasonNames) {
		return ""
	}
	return reasonNames[r]
}

// Move transfers a shard from one member to another.
type Move struct {
	Shard    int
	From, To topology.MemberNumber
	Reason   Reason
	// SplitAt is 0 unless the move is a split, which transfers only the slots from there onward. To may equal From.
	SplitAt int
}

// Plan returns the next moves to make, most urgent first. A caller may skip moves, and must call Plan again until it
// returns none. Two consecutive Load moves may form a swap. There are no moves if no member is up. minDiff is the
// difference between two members' loads that is always tolerated, in the same unit as Shard.Load.
func Plan(shards []Shard, members []Member, minDiff int64) []Move {
	p := newPlanner(shards, members, minDiff)
	if len(p.nodes) == 0 {
		return nil
	}
	for _, m := range p.unassigned {
		p.place(m)
	}
	p.balanceSlots()
	if len(p.moves) == 0 {
		p.balanceSizes()
	}
	return p.moves
}
