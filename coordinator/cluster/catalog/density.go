package catalog

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
)

// isDense reports whether all shards should have the same primary.
func (s *State) isDense() bool {
	setting, _ := s.Setting("placement")
	return setting == "dense"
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

// Density returns the density of the cluster that in describes.
func (in *PlanInput) Density() placement.Density { return in.cluster.Density() }
