package catalog

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// incarnationHistory tracks incarnation IDs, ended incarnations, failovers and the recovery point.
type incarnationHistory struct {
	lastIncarnationID topology.IncarnationID // the most recently assigned ID
	// previous lists the incarnations that ended in a restart or a failover, but whose data survives on some member.
	// The oldest comes first. Topologies share the slice, so it is replaced rather than modified.
	previous []topology.PreviousIncarnation
	// failovers lists the most recent failovers. Topologies share this slice too.
	failovers     []topology.Failover
	recoveryPoint RecoveryPoint // the latest recovery point
	// pointShards holds the shards as of recoveryPoint, if that has positions. It is replaced rather than modified.
	pointShards []shard
}

// recordFailover adds a failover to the history.
func (h *incarnationHistory) recordFailover(failover topology.Failover) {
	failovers := append(slices.Clone(h.failovers), failover)
	h.failovers = failovers[max(0, len(failovers)-maxFailoverHistory):]
}

// recordRestart records that a new incarnation of m is replacing the current one. dataKept is true if the new
// incarnation has its predecessor's data.
func (h *incarnationHistory) recordRestart(m *Member, dataKept bool) {
	switch {
	case m.Incarnation == 0: // The member has already been failed over.
		return
	case !dataKept:
		h.dropPrevious(m.Number)
		return
	}
	previous := append(slices.Clone(h.previous),
		topology.PreviousIncarnation{IncarnationID: m.IncarnationID, Member: m.Number})
	h.previous = previous[max(0, len(previous)-MaxPreviousIncarnations):]
}

// transferPrevious records that successor holds the data of m's incarnation, and of every previous incarnation whose
// data m held.
func (h *incarnationHistory) transferPrevious(m *Member, successor topology.MemberNumber) {
	previous := append(slices.Clone(h.previous),
		topology.PreviousIncarnation{IncarnationID: m.IncarnationID, Member: m.Number, RollbackTo: m.RollbackTo})
	for i := range previous {
		if prev := &previous[i]; prev.Member == m.Number {
			prev.Member, prev.SourceIncarnation = successor, m.IncarnationID
		}
	}
	h.previous = previous[max(0, len(previous)-MaxPreviousIncarnations):]
}

// rollBackPrevious records that the log of an ended incarnation is rolled back to position.
func (h *incarnationHistory) rollBackPrevious(id topology.IncarnationID, position uint64) {
	h.previous = slices.Clone(h.previous)
	for i := range h.previous {
		if prev := &h.previous[i]; prev.IncarnationID == id {
			prev.RollbackTo = position
		}
	}
}

// dropPrevious forgets the previous incarnations whose data member n held, because that data is lost.
func (h *incarnationHistory) dropPrevious(n topology.MemberNumber) {
	var remaining []topology.PreviousIncarnation // stays nil if empty, to match a state restored from a snapshot
	for _, prev := range h.previous {
		if prev.Member != n {
			remaining = append(remaining, prev)
		}
	}
	h.previous = remaining
}

func (h *incarnationHistory) isPrevious(n topology.IncarnationID) bool {
	return slices.ContainsFunc(h.previous, func(prev topology.PreviousIncarnation) bool {
		return prev.IncarnationID == n
	})
}

func (h *incarnationHistory) encode(e *troupev1.CatalogSnapshot) {
	e.LastIncarnationId = uint32(h.lastIncarnationID)
	if h.recoveryPoint.Number != 0 {
		e.RecoveryPoint, e.RecoveryPointShards = h.recoveryPoint.Encode(), encodeShards(h.pointShards)
	}
	for _, failover := range h.failovers {
		e.Failovers = append(e.Failovers, &troupev1.CatalogFailoverEvent{
			From: uint32(failover.From), To: uint32(failover.To), At: failover.At,
			FromName: []byte(failover.FromName), ToName: []byte(failover.ToName),
			UnresponsiveMillis: failover.UnresponsiveMillis,
			Shards:             uint32(failover.Shards), Early: failover.Early,
		})
	}
	for _, prev := range h.previous {
		e.PreviousIncarnations = append(e.PreviousIncarnations, &troupev1.CatalogPreviousIncarnation{
			IncarnationId: uint32(prev.IncarnationID), Member: uint32(prev.Member),
			SourceLog: uint32(prev.SourceIncarnation), RollbackTo: prev.RollbackTo,
		})
	}
}

// restore decodes the output of encode, and reports whether it is valid.
func (h *incarnationHistory) restore(e *troupev1.CatalogSnapshot) bool {
	var ok bool
	if h.recoveryPoint, ok = DecodeRecoveryPoint(e.GetRecoveryPoint()); !ok ||
		e.GetLastIncarnationId() > topology.MaxIncarnationID ||
		len(e.GetPreviousIncarnations()) > MaxPreviousIncarnations {
		return false
	}
	var err error
	if h.pointShards, err = decodeShards(e.GetRecoveryPointShards()); err != nil {
		return false
	}
	h.lastIncarnationID = topology.IncarnationID(e.GetLastIncarnationId())
	for _, failover := range e.GetFailovers() {
		if failover.GetFrom() > MaxMembers || failover.GetTo() > MaxMembers || failover.GetShards() > MaxShards ||
			max(len(failover.GetFromName()), len(failover.GetToName())) > MaxText ||
			len(h.failovers) >= maxFailoverHistory {
			return false
		}
		h.failovers = append(h.failovers, topology.Failover{
			From: topology.MemberNumber(failover.GetFrom()), To: topology.MemberNumber(failover.GetTo()),
			FromName: string(failover.GetFromName()), ToName: string(failover.GetToName()), At: failover.GetAt(),
			UnresponsiveMillis: failover.GetUnresponsiveMillis(), Shards: int(failover.GetShards()),
			Early: failover.GetEarly(),
		})
	}
	for _, prev := range e.GetPreviousIncarnations() {
		if prev.GetIncarnationId() == 0 || prev.GetMember() > MaxMembers ||
			max(prev.GetIncarnationId(), prev.GetSourceLog()) > topology.MaxIncarnationID {
			return false
		}
		h.previous = append(h.previous, topology.PreviousIncarnation{
			IncarnationID:     topology.IncarnationID(prev.GetIncarnationId()),
			Member:            topology.MemberNumber(prev.GetMember()),
			SourceIncarnation: topology.IncarnationID(prev.GetSourceLog()),
			RollbackTo:        prev.GetRollbackTo(),
		})
	}
	return true
}
