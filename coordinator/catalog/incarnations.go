package catalog

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// incarnationHistory tracks incarnation IDs, ended incarnations, failovers and the recovery point.
type incarnationHistory struct {
	lastIncarnationID topology.IncarnationID // the most recently assigned ID
	// previous lists the ended incarnations whose data and prepare records a member still holds, after either a restart
	// or a failover, oldest first. Topologies share the slice, so it is replaced rather than modified.
	previous []topology.PreviousIncarnation
	// failovers lists the most recent failovers. It is shared in the same way.
	failovers     []topology.Failover
	recoveryPoint RecoveryPoint // the latest recovery point
}

// recordFailover adds a failover to the history.
func (p *incarnationHistory) recordFailover(t topology.Failover) {
	all := append(slices.Clone(p.failovers), t)
	p.failovers = all[max(0, len(all)-maxFailoverHistory):]
}

// recordRestart records that m's incarnation has been followed by a new one. dataKept is true if the new one has the
// old one's data.
func (p *incarnationHistory) recordRestart(m *Member, dataKept bool) {
	switch {
	case m.Incarnation == 0: // It has already been failed over.
		return
	case !dataKept:
		p.dropPrevious(m.Number)
		return
	}
	previous := append(slices.Clone(p.previous),
		topology.PreviousIncarnation{IncarnationID: m.IncarnationID, Member: m.Number})
	p.previous = previous[max(0, len(previous)-MaxPreviousIncarnations):]
}

// transferPrevious makes successor responsible for m's incarnation, and for every previous incarnation that m was
// responsible for.
func (p *incarnationHistory) transferPrevious(m *Member, successor topology.MemberNumber) {
	previous := append(slices.Clone(p.previous),
		topology.PreviousIncarnation{IncarnationID: m.IncarnationID, Member: m.Number, TruncateAt: m.TruncateAt})
	for i := range previous {
		if f := &previous[i]; f.Member == m.Number {
			f.Member, f.ResolvedAs, f.SourceLog = successor, cmp.Or(f.ResolvedAs, m.IncarnationID), m.IncarnationID
		}
	}
	p.previous = previous[max(0, len(previous)-MaxPreviousIncarnations):]
}

// dropPrevious forgets the previous incarnations that member n was responsible for, because their prepare records are
// lost.
func (p *incarnationHistory) dropPrevious(n topology.MemberNumber) {
	var left []topology.PreviousIncarnation // stays nil if empty, to match a state restored from a snapshot
	for _, f := range p.previous {
		if f.Member != n {
			left = append(left, f)
		}
	}
	p.previous = left
}

func (p *incarnationHistory) isPrevious(n topology.IncarnationID) bool {
	return slices.ContainsFunc(p.previous, func(f topology.PreviousIncarnation) bool { return f.IncarnationID == n })
}

func (p *incarnationHistory) encode(e *troupev1.CatalogSnapshot) {
	e.LastIncarnationId = uint32(p.lastIncarnationID)
	if p.recoveryPoint.Number != 0 {
		e.RecoveryPoint = p.recoveryPoint.encode()
	}
	for _, t := range p.failovers {
		e.Failovers = append(e.Failovers, &troupev1.CatalogFailoverEvent{
			From: uint32(t.From), To: uint32(t.To), At: t.At, UnresponsiveMillis: t.UnresponsiveMillis,
			Shards: uint32(t.Shards),
		})
	}
	for _, f := range p.previous {
		e.PreviousIncarnations = append(e.PreviousIncarnations, &troupev1.CatalogPreviousIncarnation{
			IncarnationId: uint32(f.IncarnationID), Member: uint32(f.Member), ResolvedAs: uint32(f.ResolvedAs),
			SourceLog: uint32(f.SourceLog), TruncateAt: f.TruncateAt,
		})
	}
}

// restore decodes the output of encode, and reports whether it is valid.
func (p *incarnationHistory) restore(e *troupev1.CatalogSnapshot) bool {
	var ok bool
	if p.recoveryPoint, ok = decodeRecoveryPoint(e.GetRecoveryPoint()); !ok ||
		e.GetLastIncarnationId() > topology.MaxIncarnationID ||
		len(e.GetPreviousIncarnations()) > MaxPreviousIncarnations {
		return false
	}
	p.lastIncarnationID = topology.IncarnationID(e.GetLastIncarnationId())
	for _, t := range e.GetFailovers() {
		if t.GetFrom() > MaxMembers || t.GetTo() > MaxMembers || t.GetShards() > MaxShards ||
			len(p.failovers) >= maxFailoverHistory {
			return false
		}
		p.failovers = append(p.failovers, topology.Failover{
			From: topology.MemberNumber(t.GetFrom()), To: topology.MemberNumber(t.GetTo()), At: t.GetAt(),
			UnresponsiveMillis: t.GetUnresponsiveMillis(), Shards: int(t.GetShards()),
		})
	}
	for _, f := range e.GetPreviousIncarnations() {
		if f.GetIncarnationId() == 0 || max(f.GetIncarnationId(), f.GetResolvedAs(),
			f.GetSourceLog()) > topology.MaxIncarnationID || f.GetMember() > MaxMembers {
			return false
		}
		p.previous = append(p.previous, topology.PreviousIncarnation{
			IncarnationID: topology.IncarnationID(f.GetIncarnationId()), Member: topology.MemberNumber(f.GetMember()),
			ResolvedAs: topology.IncarnationID(f.GetResolvedAs()), SourceLog: topology.IncarnationID(f.GetSourceLog()),
			TruncateAt: f.GetTruncateAt(),
		})
	}
	return true
}
