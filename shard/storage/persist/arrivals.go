package persist

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/mirror"
)

// Arrival is a shard whose data has begun to arrive in a log, and that the log has not opened yet. It cannot have a
// checkpoint, so the journal is kept from its first entry.
type Arrival struct {
	Log      topology.IncarnationID
	Shard    int
	Snapshot bool // the data comes from a full sync, and not from a move or a split
	// Position is at or after the start of this arrival in Log, and before the start of the shard's next one.
	Position uint64
}

// AddArrivals adds the arrivals in the replica of a log. m must have applied the log up to position, including the
// snapshot frames at that position.
func (inv *Inventory) AddArrivals(log topology.IncarnationID, m *mirror.Mirror, position uint64) {
	for _, n := range m.Arriving() {
		inv.Arrivals[n] = append(inv.Arrivals[n], Arrival{log, n, false, position})
	}
	for _, n := range m.PartialSnapshots() {
		inv.Arrivals[n] = append(inv.Arrivals[n], Arrival{log, n, true, position})
	}
}

// noteArrivals records the arrivals that start with an entry of the segment.
func (seg *segment) noteArrivals(e *Entry) {
	switch e.Kind {
	case Records:
		changelog.EachMoveStart(e.Payload, func(shard, end int) {
			seg.arrivals = append(seg.arrivals, Arrival{e.Log, shard, false, e.start() + uint64(end)})
		})
	case Snapshot:
		if shard, ok := mirror.StartedSnapshot(e.Payload); ok {
			seg.arrivals = append(seg.arrivals, Arrival{e.Log, shard, true, e.Position})
		}
	default:
	}
}

// startOf returns the offset of the segment in which an arrival starts. If no segment has noted it, the result is the
// start of the journal: the arrival has then been restored by Open, or its start is only in a QueueEntry.
func (s *Store) startOf(a Arrival) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, seg := range slices.Backward(s.segments) {
		if slices.ContainsFunc(seg.arrivals, func(start Arrival) bool {
			return start.Log == a.Log && start.Shard == a.Shard && start.Snapshot == a.Snapshot &&
				start.Position <= a.Position
		}) {
			return seg.start
		}
	}
	return s.segments[0].start
}
