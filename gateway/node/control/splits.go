package control

import (
	"cmp"
	"slices"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
)

// SplitStatus describes a split that has ended. A running split is a MoveStatus.
type SplitStatus struct {
	ID    uint64 `json:"id"` // its MoveStatus.ID
	At    int64  `json:"at"` // when the responding node saw it end
	Shard int    `json:"shard"`
	// NewShard received the slots from FirstSlot to LastSlot. It is 0 if the split was aborted.
	NewShard  int    `json:"new_shard"`
	FirstSlot int    `json:"first_slot"`
	LastSlot  int    `json:"last_slot"`
	FromName  string `json:"from_name"`
	ToName    string `json:"to_name"`
	Reason    string `json:"reason"` // as in MoveStatus
	Aborted   bool   `json:"aborted"`
	// AbortCause is a sentence fragment. It is empty if only the source knows the cause; see
	// stats.NodeReport.LastAbort.
	AbortCause string `json:"abort_cause,omitempty"`
}

// SplitsBetween returns the splits that ended between two topologies of one cluster, oldest first. It cannot see a
// split that both began and was aborted between them. now is in Unix milliseconds.
func SplitsBetween(before, after *topology.Topology, now int64) (splits []SplitStatus) {
	name := func(n topology.MemberNumber) string { return MemberName(after, before, n) }
	for i := range before.Assignments {
		a := &before.Assignments[i]
		if a.SplitAt == 0 || after.AssignmentOf(i).MoveID == a.MoveID ||
			slices.Contains(after.Firsts(), uint32(a.SplitAt)) {
			continue
		}
		first, count := before.Range(i)
		splits = append(splits, SplitStatus{
			ID: a.MoveID, At: now, Shard: i, FirstSlot: a.SplitAt, LastSlot: first + count - 1,
			FromName: name(a.Primary), ToName: name(a.MoveTarget), Reason: MoveReason(a),
			Aborted: true, AbortCause: abortCause(before, after, i),
		})
	}
	for child := len(before.Assignments); child < len(after.Assignments); child++ {
		a := &after.Assignments[child]
		parent, first, last := origin(after.Slots, child)
		splits = append(splits, SplitStatus{
			ID: a.SourceMoveID, At: now, Shard: parent, NewShard: child, FirstSlot: first, LastSlot: last,
			FromName: name(after.Assignments[parent].Primary), ToName: name(a.Primary), Reason: MoveReason(a),
		})
	}
	return splits
}

// origin returns the shard from which child was split, and the slots that child had then. A shard keeps its first slot
// forever, so the parent is the nearest older shard below child, and the range ended before the nearest one above.
func origin(slots *topology.Slots, child int) (parent, first, last int) {
	first, _ = slots.Range(child)
	below, above := -1, topology.SlotCount
	for older := range child {
		if start, _ := slots.Range(older); start > first {
			above = min(above, start)
		} else if start > below {
			parent, below = older, start
		}
	}
	return parent, first, above - 1
}

// abortCause returns the change in membership that ended the split of a shard, or "" if there was none.
func abortCause(before, after *topology.Topology, shard int) string {
	a := &before.Assignments[shard]
	for _, n := range []topology.MemberNumber{a.Primary, a.MoveTarget} {
		switch m, name := after.Member(n), MemberName(after, before, n); {
		case m == nil:
			return name + " left the cluster"
		case m.State == topology.Down:
			return name + " went down"
		case m.State == topology.Leaving:
			return name + " began to drain or shut down"
		case m.Incarnation != before.Member(n).Incarnation:
			return name + " restarted"
		case n == a.Primary && after.AssignmentOf(shard).Stale.Len() > 0:
			return "a replica of " + name + " fell out of sync"
		}
	}
	return ""
}

// MemberName returns the name of a member of either topology, or a placeholder if it is in neither.
func MemberName(after, before *topology.Topology, n topology.MemberNumber) string {
	if m := cmp.Or(after.Member(n), before.Member(n)); m != nil && m.Name != "" {
		return m.Name
	}
	return topology.RemovedMemberName
}

// maxRecentSplits is the number of splits that a SplitHistory keeps.
const maxRecentSplits = 64

// SplitHistory holds the splits that this process has most recently seen end. The zero value is ready to use, and it is
// safe for concurrent use.
type SplitHistory struct {
	mu     sync.Mutex
	splits []SplitStatus
}

// Observe records the splits that ended between two successive topologies. now is in Unix milliseconds.
func (h *SplitHistory) Observe(before, after *topology.Topology, now int64) {
	if before.ClusterID != after.ClusterID {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.splits = append(h.splits, SplitsBetween(before, after, now)...)
	h.splits = slices.Delete(h.splits, 0, max(0, len(h.splits)-maxRecentSplits))
}

// Recent returns a copy of the history, oldest first. The result is not nil.
func (h *SplitHistory) Recent() []SplitStatus {
	h.mu.Lock()
	defer h.mu.Unlock()
	return append([]SplitStatus{}, h.splits...)
}
