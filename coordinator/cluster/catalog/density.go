package catalog

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// isDense reports whether all shards should have the same primary.
func (s *State) isDense() bool {
	setting, _ := s.Setting("placement")
	return setting == "dense" || setting != "sparse" && s.mode == placement.ModeDense
}

// hub returns the member that serves the most slots, or 0 if the cluster is sparse. It is derived instead of stored, so
// that it follows the shards through every failover, switchover and drain.
func (s *State) hub() (hub topology.MemberNumber) {
	if !s.isDense() {
		return 0
	}
	most := 0
	for i := range s.members {
		if slots := s.slotCount(s.members[i].Number); slots > most {
			hub, most = s.members[i].Number, slots
		}
	}
	return hub
}

// skipSwitchbacks lets a dense cluster keep its new hub once the old one is back in sync after a graceful restart. The
// shards would otherwise return as each becomes ready, and transactions would span nodes in the meantime.
func (s *State) skipSwitchbacks() {
	if !s.isDense() {
		return
	}
	for i := range s.shards {
		sh := &s.shards[i]
		if n := sh.PreferredPrimary; n != 0 && sh.IsConfirmedOn(n) && s.ByNumber(n).State == topology.Up {
			sh.PreferredPrimary = 0
		}
	}
}

// NewPlacementMode returns an entry that records a decision of the placement.Policy.
func NewPlacementMode(mode placement.Mode) *Entry {
	e := &troupev1.CatalogPlacementMode{Mode: uint32(mode)}
	return &Entry{Change: &troupev1.CatalogEntry_PlacementMode{PlacementMode: e}}
}

func (s *State) applyPlacementMode(e *troupev1.CatalogPlacementMode) Result {
	switch {
	case e.GetMode() >= uint32(placement.NumModes):
		return refuse(Malformed)
	case e.GetMode() == uint32(s.mode):
		return unchanged()
	}
	s.mode = placement.Mode(e.GetMode())
	return changed()
}

// ChangeMode asks the caller to propose NewPlacementMode(To), and to tell operators why.
type ChangeMode struct {
	From, To placement.Mode
	Density  placement.Density
}

func (c ChangeMode) String() string { return "change placement mode: " + c.Density.Cause.String() }

// Density returns the cluster's density as of the last call to Decide.
func (c *Controller) Density() placement.Density { return c.density }

// chooseMode runs the placement policy.
func (c *Controller) chooseMode(s *State, v View, room placement.Room) []Action {
	hub := v.Loads.resourcesOf(room.Hub).Traffic
	o := placement.Observation{
		Now: v.Now, Mode: s.mode, Room: room, Paused: s.paused, Rebalancing: c.plan == nil || len(c.plan.steps) > 0,
		Traffic: placement.Traffic{Loops: hub.Loops, BusyPercent: hub.BusyPercent},
	}
	o.Degraded = c.relief.delaysCalls(s)
	o.Setting, _ = s.Setting("placement")
	for i := range s.members {
		m := &s.members[i]
		if !v.responsive(m) {
			o.Degraded = o.Degraded || s.ShardCount(m.Number) > 0
			continue
		}
		r := v.Loads.resourcesOf(m.Number)
		o.EvictsAllKeys = o.EvictsAllKeys || r.EvictsAllKeys
		o.CommandsPerSec += r.Traffic.CommandsPerSec
		o.LinkedPerSec += r.Traffic.LinkedPerSec
		o.WaitingPercent += r.Traffic.WaitingPercent
		o.LongPercent += r.Traffic.LongPercent
	}
	mode, density := c.policy.Decide(o)
	if c.density = density; mode == s.mode {
		return nil
	}
	return []Action{ChangeMode{s.mode, mode, density}}
}
