package catalog

import (
	"fmt"
	"math"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// The leader checks an operator's drain, move or split for room before it proposes the entry, because loads are not
// part of the replicated state.

// Shortage is the reason for the refusal TargetFull, with its numbers. It implements error.
type Shortage struct {
	Node          string // the member's name
	Needed, Limit int64  // in bytes
	DiskFull      bool   // the member lacks disk space instead of memory
}

func (s *Shortage) Error() string {
	if s.DiskFull {
		return fmt.Sprintf("node %s would receive data, but its disk is full", s.Node)
	}
	return fmt.Sprintf("node %s would need %.1f MiB for its shards and replicas, but has only %.1f MiB",
		s.Node, float64(s.Needed)/(1<<20), float64(s.Limit)/(1<<20))
}

// Unwrap returns TargetFull.
func (s *Shortage) Unwrap() error { return TargetFull }

// NewDrain returns an entry like NewLeaving for an operator's drain. Unless force is set, the leader refuses it with a
// Shortage if the other members lack room for the data of this member and of those that will be drained along with it.
func NewDrain(id string, at int64, force bool, alongWith ...string) *Entry {
	e := NewLeaving(id, at)
	e.GetLeaving().Force = force
	for _, checked := range append([]string{id}, alongWith...) {
		e.GetLeaving().Checked = append(e.GetLeaving().Checked, []byte(checked))
	}
	return e
}

// RoomCheck returns the check that the leader must run before it proposes e, or nil if e needs none. The check shares
// no memory with s or loads. It can be slow in a large cluster, so it must not run under a lock that leases need.
//
// The check also completes an operator's move or split: it chooses the replicas if e names none, and the target of a
// split if e has none.
func (s *State) RoomCheck(e *Entry, loads *Loads) func() *Shortage {
	if begin := e.GetMoveBegin(); begin != nil && begin.GetReason() == 0 && len(begin.GetReplicas()) == 0 {
		return s.moveCheck(begin, loads)
	}
	var drained []topology.MemberNumber
	for _, id := range e.GetLeaving().GetChecked() {
		if m := s.ByID(string(id)); m != nil && !m.Leaving { // Refusing a drain that has begun would not stop it.
			drained = append(drained, m.Number)
		}
	}
	if drained == nil || e.GetLeaving().GetForce() {
		return nil
	}
	c, members := s.placementCluster(loads), s.identities()
	return func() *Shortage { return members.describe(checkDrain(c, drained...)) }
}

// checkDrain is like placement.Cluster.CheckDrain, but requires placement.DrainMargin within each member's capacity.
func checkDrain(c placement.Cluster, drained ...topology.MemberNumber) *placement.Shortage {
	capacities := map[topology.MemberNumber]int64{}
	c.Members = slices.Clone(c.Members)
	for i := range c.Members {
		m := &c.Members[i]
		m.Limit, capacities[m.Number] = m.Capacity-m.Capacity/(placement.DrainMargin+1), m.Capacity
	}
	short := c.CheckDrain(drained...)
	if short != nil {
		short.Needed, short.Limit = short.Needed+short.Needed/placement.DrainMargin, capacities[short.Member]
	}
	return short
}

// HasRecentLoads reports whether every data node that is not down has just sent its loads, which RoomCheck relies on.
func (s *State) HasRecentLoads(v View) bool {
	return s.find(func(m *Member) bool { return !m.Witness && m.State != topology.Down && !v.responsive(m) }) == nil
}

// hasHeardFromAll reports whether every data node that is not down has sent this leader a heartbeat. Until then, shards
// can appear to be empty, and members to have no memory limit.
func (s *State) hasHeardFromAll(v View) bool {
	return s.find(func(m *Member) bool {
		return !m.Witness && m.State != topology.Down && v.lastHeartbeat(m).Age == math.MaxInt64
	}) == nil
}

func (s *State) moveCheck(e *troupev1.CatalogMoveBegin, loads *Loads) func() *Shortage {
	i, at := int(e.GetShard()), int(e.GetSplitAt())
	if i >= len(s.shards) || at != 0 && !s.divides(i, at) {
		return nil
	}
	sh, target := &s.shards[i], s.ByID(string(e.GetTo()))
	if sh.MoveTarget != 0 && len(e.GetTo()) == 0 { // This may be a retry of the entry that began the split.
		e.To = []byte(s.ByNumber(sh.MoveTarget).ID)
	}
	chooses := at != 0 && len(e.GetTo()) == 0
	if sh.MoveTarget != 0 || !chooses && (target == nil || !target.AcceptsShards()) {
		return nil
	}
	c, members, childLoad := s.placementCluster(loads), s.identities(), int64(0)
	if at != 0 {
		childLoad = s.upperShare(i, at, loads.Load(i))
	}
	var to topology.MemberNumber
	if !chooses {
		to = target.Number
	}
	return func() *Shortage {
		if chooses {
			to = c.SplitTarget(i, at, childLoad)
		}
		m, short := c.PlanMove(i, to, at, childLoad)
		e.To, e.Replicas = []byte(members[to].id), encodeMemberSet(m.Replicas)
		return members.describe(short)
	}
}

// identities holds the ID and the name of each member.
type identities map[topology.MemberNumber]struct{ id, name string }

func (s *State) identities() identities {
	members := identities{}
	for i := range s.members {
		members[s.members[i].Number] = struct{ id, name string }{s.members[i].ID, s.members[i].Name}
	}
	return members
}

func (members identities) describe(s *placement.Shortage) *Shortage {
	if s == nil {
		return nil
	}
	return &Shortage{members[s.Member].name, s.Needed, s.Limit, s.DiskFull}
}
