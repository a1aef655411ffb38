package cluster

import (
	"context"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// CheckRestore returns a *catalog.Shortage if data of the given sizes cannot fit in place of the cluster's own.
func (c *Cluster) CheckRestore(ctx context.Context, sizes *catalog.SlotSizes) error {
	_, err := c.planRestore(ctx, sizes)
	return err
}

// PlaceForRestore moves the shards, which must be empty, to where data of the given sizes fits. It keeps trying until
// they are there or ctx is done.
func (c *Cluster) PlaceForRestore(ctx context.Context, sizes *catalog.SlotSizes) error {
	for {
		changed := c.store.nextChange()
		moving := slices.ContainsFunc(c.Topology().Assignments, func(a topology.Assignment) bool {
			return a.MoveTarget != 0
		})
		if !moving {
			entries, err := c.planRestore(ctx, sizes)
			if err != nil || len(entries) == 0 {
				return err
			}
			for _, e := range entries {
				if _, err := c.Propose(ctx, e); err != nil { // The next plan starts from whatever has changed.
					c.opts.Logger.Debug("cannot place a shard for a restore", "error", err)
				}
			}
		}
		if err := awaitChange(ctx, changed, retryInterval); err != nil {
			return err
		}
	}
}

// planRestore asks the leader for the capacities of the members, and then calls catalog.State.PlanRestore.
func (c *Cluster) planRestore(ctx context.Context, sizes *catalog.SlotSizes) ([]*catalog.Entry, error) {
	r, complete := c.Report(ctx)
	for ; !complete; r, complete = c.Report(ctx) {
		if awaitChange(ctx, c.store.nextChange(), retryInterval) != nil {
			return nil, errNoPlan
		}
	}
	if node := c.self.serving.Load(); node != nil { // This node's limit may be newer than its last heartbeat.
		own := catalog.MemberUsage{Member: c.Topology().Self, Capacity: node.Resources().Capacity()}
		r.Usage.Members = append(r.Usage.Members, own)
	}
	var plan func() ([]*catalog.Entry, *catalog.Shortage)
	c.store.read(func(s *catalog.State) { plan = s.PlanRestore(sizes, r.Usage) })
	entries, short := plan()
	if short != nil {
		return nil, short
	}
	return entries, nil
}
