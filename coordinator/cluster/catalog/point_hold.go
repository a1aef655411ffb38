package catalog

// The period in which an outdated recovery point delays balancing, in milliseconds since it became outdated. It begins
// once the leader's regular attempt to replace the point has failed, and ends when the leader gives the point up.
const pointHoldBegin, pointHoldEnd = 1200, 5000

// pointHold makes balancing pause for a new recovery point. A point is refused if a move or a full sync finishes while
// it is being taken, so an unbroken series of moves would otherwise leave the cluster without one. Repairs and drains
// never wait.
type pointHold struct {
	outdated uint64 // the number of the latest point if a move or a full sync has finished since, and otherwise 0
	since    int64  // when outdated last changed
}

// observe updates the hold from the catalog.
func (h *pointHold) observe(s *State, now int64) {
	point, outdated := s.LastRecoveryPoint(), uint64(0)
	if len(point.Positions) > 0 && (point.LayoutVersion != s.layoutVersion() || point.Epoch < s.replicatedEpoch) {
		outdated = point.Number
	}
	if outdated != h.outdated {
		h.outdated, h.since = outdated, now
	}
}

// applies reports whether balancing must wait.
func (h *pointHold) applies(now int64) bool {
	return h.outdated != 0 && h.since+pointHoldBegin <= now && now < h.since+pointHoldEnd
}
