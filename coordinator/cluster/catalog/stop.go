package catalog

import (
	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// The whole cluster stops in two steps. One entry orders every running incarnation to stop, and each then confirms the
// order with an entry of its own. A node exits only when all have confirmed, because the catalog needs its quorum until
// every node knows the order.
//
// Invariant: a stopping incarnation receives no shards by failover or switchover, and drops no replica. Every shard
// therefore stays on the disks that held it, in whatever order the processes exit. The order applies to incarnations,
// so nothing has to be undone when the nodes start again.

// NewStop returns the entry with which m orders all members that are not down to stop.
func NewStop(m *Member) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Stop{Stop: &troupev1.CatalogStop{
		Incarnation: m.incarnationRef().encode(),
	}}}
}

// NewStopConfirmation returns the entry with which m confirms that it is ready to exit.
func NewStopConfirmation(m *Member) *Entry {
	e := NewStop(m)
	e.GetStop().Confirm = true
	return e
}

func (s *State) applyStop(e *troupev1.CatalogStop) Result {
	m, refused := s.lookupRef(e.GetIncarnation())
	switch {
	case refused != Accepted:
		return refuse(refused)
	case e.GetConfirm() && m.Stop == topology.StopOrdered:
		m.Stop = topology.StopConfirmed
		return changed()
	case e.GetConfirm() || m.stopping(): // A delayed duplicate must not stop a node that has restarted since.
		return unchanged()
	}
	for i := range s.members {
		if other := &s.members[i]; other == m || other.State != topology.Down {
			other.Stop = max(other.Stop, topology.StopOrdered)
		}
	}
	return changed()
}

// stopping reports whether m's incarnation has been ordered to stop. It may have exited already.
func (m *Member) stopping() bool { return m.Stop != topology.NotStopping }

// stopInProgress reports whether a stopping incarnation may still be running. After a restart, that remains true until
// each member has either rejoined or been marked down.
func (s *State) stopInProgress() bool {
	return s.find(func(m *Member) bool { return m.stopping() && m.State != topology.Down }) != nil
}
