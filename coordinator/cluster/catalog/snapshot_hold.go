package catalog

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
)

// maxSnapshotHold is how long snapshots may delay balancing without a break, in milliseconds. Overlapping snapshots
// could otherwise do so forever.
const maxSnapshotHold = 600_000

// snapshotHold makes balancing and automatic splits wait while a member takes a snapshot of the cluster's keys, which
// would have to start over after a move or a split. Repairs and drains never wait.
type snapshotHold struct {
	reported bool  // a member is taking a snapshot
	until    int64 // when the hold ends; valid if reported is set
}

// observe updates the hold from the members' reports.
func (h *snapshotHold) observe(s *State, v View) {
	if !h.reported {
		h.until = v.Now + maxSnapshotHold
	}
	h.reported = s.find(func(m *Member) bool {
		return m.State != topology.Down && v.Loads.resourcesOf(m.Number).TakesSnapshot
	}) != nil
}

// release ends the hold for the snapshots that are running.
func (h *snapshotHold) release(now int64) { h.until = now }

// applies reports whether balancing must wait. A hub that spreads for memory does not, because it may fill up.
func (h *snapshotHold) applies(s *State, now int64) bool {
	return h.reported && now < h.until && s.mode != placement.ModeSpreadForMemory
}
