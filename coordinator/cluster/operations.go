package cluster

import (
	"context"
	"errors"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// Propose submits an entry to the catalog's leader and returns its result. It retries until ctx is done, but the entry
// takes effect at most once. A refusal is returned as an error. After any other error, the outcome is unknown.
func (c *Cluster) Propose(ctx context.Context, e *catalog.Entry) (catalog.Result, error) {
	return c.proposer.propose(ctx, e)
}

// Configure replaces Options.Configured in the catalog. It needs no quorum if that would change nothing.
func (c *Cluster) Configure(ctx context.Context, pairs []string) error {
	self, _ := c.store.selfMember() // The catalog refuses the entry of a node that is no longer a member.
	e := catalog.NewConfigure(self.IncarnationID, pairs)
	if r, unchanged := c.store.preview(e); unchanged {
		return r.Err()
	}
	_, err := c.Propose(ctx, e)
	return err
}

// Recover forces the cluster to continue without the nodes that are not up. Any data that exists only on those nodes is
// lost.
func (c *Cluster) Recover(ctx context.Context) error { return c.recoverer.run(ctx) }

// Drain starts moving all shards and replicas of the given members to other members. Unless force is set, it changes
// nothing and returns a *catalog.Shortage if they would not fit there.
func (c *Cluster) Drain(ctx context.Context, force bool, members ...topology.MemberNumber) (err error) {
	ids := make([]string, len(members))
	for i, n := range members {
		if ids[i], err = c.store.memberID(n); err != nil {
			return err
		}
	}
	for i, id := range ids {
		e := catalog.NewDrain(id, c.opts.Clock.UnixMilli(), force, ids[i+1:]...)
		if i > 0 && !force { // The first entry has been checked for all of them.
			e = catalog.NewLeaving(id, c.opts.Clock.UnixMilli())
		}
		if _, err = c.Propose(ctx, e); err != nil {
			return err
		}
	}
	return nil
}

// Remove removes a down member from the cluster. The member's shards fail over to a replica if there is one, and
// otherwise restart empty on other members. It returns catalog.ReplicaUnavailable if that replica is shutting down.
func (c *Cluster) Remove(ctx context.Context, n topology.MemberNumber) error {
	id, err := c.store.memberID(n)
	if err != nil {
		return err
	}
	for {
		changed := c.store.nextChange()
		var e *catalog.Entry
		c.store.read(func(s *catalog.State) {
			c.reports.withLoads(func(loads *catalog.Loads) {
				e, err = s.NewRemove(id, loads.Keys(s, n), c.opts.Clock.UnixMilli())
			})
		})
		if err == nil {
			_, err = c.Propose(ctx, e)
		}
		switch {
		case errors.Is(err, catalog.UnknownMember):
			return nil // Another request has removed it.
		case !errors.Is(err, catalog.StalePlan) && !errors.Is(err, catalog.FailoverPending):
			return err
		}
		// This node's catalog state may be behind, or the leader may still be sealing the member's log.
		if awaitChange(ctx, changed, retryInterval) != nil {
			return err
		}
	}
}

// Move starts moving a shard. The leader chooses its replicas, and returns a *catalog.Shortage if it does not fit.
func (c *Cluster) Move(ctx context.Context, shard int, to topology.MemberNumber) error {
	return c.beginMove(ctx, shard, to, false)
}

// Split starts moving the upper half of a shard's slots to a new shard on member to, which may be the shard's primary.
// If to is 0, the leader chooses the member with the fewest slots for its capacity. Split returns once the split has
// begun. A catalog.Refusal says why the shard cannot be split.
func (c *Cluster) Split(ctx context.Context, shard int, to topology.MemberNumber) error {
	return c.beginMove(ctx, shard, to, true)
}

func (c *Cluster) beginMove(ctx context.Context, shard int, to topology.MemberNumber, split bool) (err error) {
	var targetID string
	if to != 0 || !split {
		if targetID, err = c.store.memberID(to); err != nil {
			return err
		}
	}
	var e *catalog.Entry
	c.store.read(func(s *catalog.State) {
		at := 0
		if shard < 0 || shard >= s.Shards() {
			err = catalog.UnknownShard
		} else if split {
			at, err = s.MiddleSlot(shard)
		}
		if err == nil {
			e = catalog.NewSplitBegin(shard, s.Assignment(shard).Epoch, at, targetID)
		}
	})
	if err == nil {
		_, err = c.Propose(ctx, e)
	}
	return err
}

// EndMove commits or aborts a move. It returns nil once the catalog has applied the decision. It returns
// catalog.NotMoving if the move has already ended, which may be the work of an earlier attempt of the same call.
func (c *Cluster) EndMove(ctx context.Context, shard int, move uint64, commit bool) error {
	e := catalog.NewMoveAbort(shard, move)
	if commit {
		e = catalog.NewMoveCommit(shard, move)
	}
	_, err := c.Propose(ctx, e)
	return err
}

// Rebalance asks the leader to balance the shards now, without the usual delay after a membership change. It returns
// the number of moves in the current plan.
func (c *Cluster) Rebalance(ctx context.Context) (moves int, err error) {
	r, complete := c.Report(ctx)
	switch addr := c.raft.leaderAddr(); {
	case c.raft.status().IsLeader:
		c.leader.rebalanceRequested.Store(true)
	case addr == "":
		return 0, catalog.ErrNoLeader
	default:
		_, err = c.net.transport.Request(ctx, addr, kindRebalance, nil)
	}
	if err == nil && !complete {
		return 0, errNoPlan
	}
	return len(r.Plan), err
}

// AdvanceKeyPatterns installs the next version of the key patterns, and reports whether the catalog accepted it. See
// catalog.NewKeyPatterns.
func (c *Cluster) AdvanceKeyPatterns(ctx context.Context, next *topology.KeyPatterns, layout uint64) (bool, error) {
	_, err := c.Propose(ctx, catalog.NewKeyPatterns(next, layout))
	if errors.Is(err, catalog.StaleEpoch) {
		return false, nil
	}
	return err == nil, err
}

// AcknowledgeLoss acknowledges all data losses up to and including the given ID, so that they are no longer reported.
func (c *Cluster) AcknowledgeLoss(ctx context.Context, through uint64) error {
	_, err := c.Propose(ctx, catalog.NewAcknowledgeLoss(through))
	return err
}
