package catalog

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// SlotSizes holds the number of bytes that a restore will load into each slot.
type SlotSizes [topology.SlotCount]int64

// isRestoring reports whether files are being loaded in place of the cluster's data.
func (s *State) isRestoring() bool {
	source := s.upstream.GetImport()
	return source != nil && len(source.GetUrl()) == 0 && s.upstream.GetState() == troupev1.CatalogUpstream_STATE_LOADING
}

// PlanRestore returns a function that computes the entries that make the shards fit once they have the given sizes, or
// the shortage if they cannot. Like a RoomCheck, the function shares no memory with s, and can be slow.
func (s *State) PlanRestore(sizes *SlotSizes, usage Usage) func() ([]*Entry, *Shortage) {
	var loads Loads
	for _, m := range usage.Members {
		loads.ReportResources(m.Member, Resources{Memory: m.Capacity})
	}
	c, members, epochs := s.placementCluster(&loads), s.identities(), make([]uint64, len(s.shards))
	setting, _ := s.Setting("placement")
	c.Dense = setting == "dense" // Automatic placement would spread the shards too.
	for i := range c.Shards {
		sh := &c.Shards[i]
		epochs[i] = s.shards[i].Epoch
		for _, size := range sizes[sh.FirstSlot:][:sh.Slots] {
			sh.Load += size
		}
	}
	return func() (entries []*Entry, _ *Shortage) {
		moves, short := c.Pack()
		for _, m := range moves {
			e := NewPlaceReplicas(Placement{m.Shard, epochs[m.Shard], m.Replicas})
			if !m.KeepsPrimary() {
				e = NewSplitBegin(m.Shard, epochs[m.Shard], 0, members[m.To].id, m.Replicas.Members()...)
				e.GetMoveBegin().Reason = uint32(placement.Load)
			}
			entries = append(entries, e)
		}
		return entries, members.describe(short)
	}
}
