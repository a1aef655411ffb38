package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/consensus"
)

// errIncarnationEnded means that the catalog no longer lists this process as its member's current incarnation.
var errIncarnationEnded = errors.New("this node's incarnation is no longer current")

// AddReplica adds a replica to this node's in-sync set, and returns once the catalog has applied the change. The
// replica must hold the node's whole log, and the given shards at their current epochs.
//
// From before the call until DropReplica succeeds, the caller must not commit anything that the replica lacks. That
// holds even if AddReplica fails, because the entry may still be applied later. catalog.ShardMissing means that this
// node has since gained a shard, or that a shard's epoch has changed.
func (c *Cluster) AddReplica(ctx context.Context, replica topology.Replica, stored []topology.StoredShard) error {
	return c.proposeReplicaChange(ctx, replica, func(me *catalog.Member, ref catalog.IncarnationRef) *catalog.Entry {
		return catalog.NewReplicaAdd(me, ref, stored)
	})
}

// DropReplica removes a replica from this node's in-sync set. Until it returns nil, the replica may still be promoted.
// isolated means that this node has no link to any other member; the error is then catalog.ReplicaRequired if the node
// is about to be failed over. retained means that the replica keeps its data, so the catalog lists it as a stale
// replica.
func (c *Cluster) DropReplica(ctx context.Context, replica topology.Replica, isolated, retained bool) error {
	err := c.proposeReplicaChange(ctx, replica, func(me *catalog.Member, ref catalog.IncarnationRef) *catalog.Entry {
		e := catalog.NewReplicaDrop(me, ref, isolated)
		e.GetReplicaDrop().Retained = retained
		return e
	})
	if errors.Is(err, errReplicaEnded) {
		return nil
	}
	return err
}

// MarkReplicated records that all of this node's in-sync replicas hold the given shards at their current epochs. It may
// have no effect if the in-sync set changes concurrently. A newer topology then follows, in which the shards are still
// UnderReplicated.
func (c *Cluster) MarkReplicated(ctx context.Context, stored []topology.StoredShard) error {
	m, ok := c.store.selfMember()
	if !ok || m.Incarnation != c.incarnation {
		return errIncarnationEnded
	}
	if _, err := c.Propose(ctx, catalog.NewMarkReplicated(&m, stored)); !errors.Is(err, catalog.StaleEpoch) {
		return err
	}
	return nil
}

// Switchover transfers shards at the given epochs to a replica that holds all of them. No node may be serving them.
// temporary means that this node is restarting and should get them back.
//
// Unless ctx is done or this node stops, the outcome is settled when Switchover returns. After an error, the replica
// has been dropped from the in-sync set, so a delayed entry cannot take effect. awaitEpoch must block until the node
// has applied the topology up to the given epoch.
func (c *Cluster) Switchover(ctx context.Context, to topology.Replica, shards []topology.StoredShard, temporary bool, awaitEpoch func(epoch uint64)) error {
	err := c.proposeReplicaChange(ctx, to, func(me *catalog.Member, ref catalog.IncarnationRef) *catalog.Entry {
		return catalog.NewSwitchover(me, ref, shards, temporary)
	})
	if err == nil {
		return nil
	}
	// Invalidate any delayed entry, and find out whether an earlier attempt succeeded.
	for ctx.Err() == nil && c.ctx.Err() == nil {
		if c.DropReplica(ctx, to, false, true) == nil && c.raft().ReadIndex(ctx) == nil {
			awaitEpoch(c.epoch())
			break
		}
		time.Sleep(fastPollInterval)
	}
	return err
}

// errReplicaEnded means that the replica's incarnation has ended, so it can no longer be promoted.
var errReplicaEnded = errors.New("the replica's incarnation has ended")

// proposeReplicaChange proposes an entry about one of this node's replicas, and retries until the outcome is certain.
// Each entry names the version of the in-sync set that it is based on, so duplicate and late entries have no effect.
func (c *Cluster) proposeReplicaChange(ctx context.Context, replica topology.Replica, entry func(me *catalog.Member, other catalog.IncarnationRef) *catalog.Entry) error {
	for {
		var e *catalog.Entry
		err, ended := errIncarnationEnded, false
		c.store.read(func(s *catalog.State) {
			me, other := s.ByID(c.id.ID), s.ByNumber(replica.Member)
			switch {
			case me == nil || me.Incarnation != c.incarnation:
			case other == nil || other.IncarnationID != replica.IncarnationID || other.Incarnation == 0:
				// A replica on disk remains promotable until it is dropped.
				if err = errReplicaEnded; me.DiskReplica != 0 {
					e, err, ended = catalog.NewReplicaDrop(me, catalog.IncarnationRef{}, false), nil, true
				}
			default:
				e, err = entry(me, catalog.IncarnationRef{ID: other.ID, Incarnation: other.Incarnation}), nil
			}
		})
		if err != nil {
			return err
		}
		r, err := c.Propose(ctx, e)
		if err == nil && ended {
			return errReplicaEnded
		}
		if !errors.Is(err, catalog.StaleEpoch) && !errors.Is(err, catalog.StaleIncarnation) {
			return err
		}
		for c.epoch() < r.Epoch { // Catch up with the leader before retrying.
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case <-c.ctx.Done():
				return errStopped
			case <-time.After(fastPollInterval):
			}
		}
	}
}

// superseded reports whether the cluster has moved on without this incarnation.
func (c *Cluster) superseded() (yes bool) {
	c.store.read(func(s *catalog.State) { yes = s.Superseded(c.id.ID, c.incarnation) })
	return yes
}

// supersededWait is how long a refused node waits for the catalog entry that explains the refusal.
const supersededWait = 2 * time.Second

// awaitSuperseded is like superseded, but waits briefly, because a refusal can arrive before the entry that caused it.
func (c *Cluster) awaitSuperseded() bool {
	for deadline := time.Now().Add(supersededWait); !c.superseded(); time.Sleep(supersededWait / 200) {
		if c.ctx.Err() != nil || time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// screenProposal runs on the leader before it proposes e. It returns an entry that must be applied first, or a refusal.
func (c *Cluster) screenProposal(e *catalog.Entry) (first *catalog.Entry, refused catalog.Refusal) {
	c.store.read(func(s *catalog.State) {
		c.reports.Lock()
		defer c.reports.Unlock()
		v := c.leaderView(&consensus.Status{})
		if first = s.Prerequisite(e, v); first.GetTruncate() != nil && c.hasSurvivor(s) {
			first = nil
		}
		if first.GetTruncate() == nil && s.MustAwaitPeers(e, v) {
			refused = catalog.AwaitingPeers
		}
		if first != nil || refused != catalog.Accepted {
			return
		}
		drop := e.GetReplicaDrop()
		primary := s.ByID(string(drop.GetPrimary().GetId()))
		switch {
		case primary == nil:
		case drop.GetIsolated() && s.ShouldFailOverIsolated(primary, v):
			c.opts.Logger.Warn("node is isolated, failing over to its replica", "node", primary.Name)
			c.reports.isolated[primary.ID] = primary.Incarnation
			refused = catalog.ReplicaRequired
		default:
			delete(c.reports.isolated, primary.ID)
		}
	})
	return first, refused
}

// withholdsLease reports whether to ignore a heartbeat from an isolated node, so that its lease expires and its replica
// is promoted.
func (c *Cluster) withholdsLease(s *catalog.State, b pendingHeartbeat) bool {
	c.reports.Lock()
	defer c.reports.Unlock()
	if c.reports.isolated[b.id] != b.incarnation {
		return false
	}
	if m := s.ByID(b.id); m != nil {
		if candidate, complete := s.PromotionCandidate(m, nil); candidate != nil && complete {
			return true
		}
	}
	delete(c.reports.isolated, b.id)
	return false
}
