package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// errIncarnationEnded means that the catalog no longer lists this process as its member's current incarnation.
var errIncarnationEnded = errors.New("this node's incarnation is no longer current")

// AddReplica adds a replica to the in-sync sets of this node's log and of the given shards, and returns the catalog's
// epoch after the change. The replica must have stored every committed position of the log, and hold the shards at the
// given epochs. A shard whose epoch has changed is ignored. A further call records the shards that the replica has
// gained.
//
// The caller must wait for the replica's acknowledgement before committing any write, starting before this call and
// until DropReplica succeeds. That holds even if AddReplica fails, because the entry may still be applied later.
func (c *Cluster) AddReplica(
	ctx context.Context, replica topology.Replica, stored []topology.StoredShard,
) (epoch uint64, err error) {
	return c.proposeForReplica(ctx, replica, func(self *catalog.Member, ref catalog.IncarnationRef) *catalog.Entry {
		return catalog.NewReplicaAdd(self, ref, stored)
	})
}

// DropOptions describes why a replica is dropped.
type DropOptions struct {
	// Partitioned is set if this node has no link to any other member. DropReplica then returns catalog.ReplicaRequired
	// if the leader decides to fail this node over instead.
	Partitioned bool
	// Forget is set if the replica gives up its data, so that the catalog does not list it as a stale member.
	Forget bool
	// Idle is set if no shard seems to need the replica. DropReplica returns catalog.ReplicaInUse if one does.
	Idle bool
	// Committed is a committed position of the log, by which the replica's stale copies are ranked. It may be 0.
	Committed uint64
}

// DropReplica removes a replica from the in-sync sets of this node's log and shards, and returns the catalog's epoch
// after the change. Until DropReplica succeeds, the replica may still be promoted, even if its process has ended.
func (c *Cluster) DropReplica(ctx context.Context, replica topology.Replica, o DropOptions) (epoch uint64, err error) {
	if err := c.raft.confirmQuorum(ctx); err != nil {
		return 0, err
	}
	epoch, err = c.proposeReplicaChange(ctx, replica.Member, func(self, other *catalog.Member) *catalog.Entry {
		if other.IncarnationID != replica.IncarnationID && !self.HasRestoredReplica(&other.Member) {
			return nil // A delayed entry cannot add an incarnation that has ended.
		}
		e := catalog.NewReplicaDrop(self, catalog.IncarnationRef{ID: other.ID}, o.Partitioned)
		e.GetReplicaDrop().Retained, e.GetReplicaDrop().Idle = !o.Forget, o.Idle
		e.GetReplicaDrop().Committed = o.Committed
		return e
	})
	if errors.Is(err, errReplicaEnded) {
		return c.store.epoch(), nil
	}
	return epoch, err
}

// ForgetCopies removes this node from the stale members of the given shards. It fails if the catalog has changed since
// topo.
func (c *Cluster) ForgetCopies(ctx context.Context, topo *topology.Topology, shards []int) error {
	_, err := c.Propose(ctx, catalog.NewForgetCopies(topo.Self, shards, topo.Epoch))
	return err
}

// minDropBackoff is the first delay before a failed switchover repeats DropReplica. It is short because the shards are
// not served in the meantime.
const minDropBackoff = 5 * time.Millisecond

// Switchover transfers shards at the given epochs to a replica that holds all of them. This node must have stopped
// serving the shards at the given position of its log. temporary means that it is restarting and should get them back.
//
// Unless ctx is done or this node stops, the outcome is final when Switchover returns, and the catalog has it by the
// returned epoch. After an error, the replica has been dropped from the in-sync set, so a delayed entry cannot take
// effect. An earlier attempt may have succeeded nevertheless.
func (c *Cluster) Switchover(
	ctx context.Context, to topology.Replica, shards []topology.StoredShard, position uint64, temporary bool,
) (epoch uint64, err error) {
	epoch, err = c.proposeForReplica(ctx, to, func(self *catalog.Member, ref catalog.IncarnationRef) *catalog.Entry {
		return catalog.NewSwitchover(self, ref, shards, position, temporary)
	})
	if err == nil {
		return epoch, nil
	}
	for backoff := minDropBackoff; ctx.Err() == nil && c.tasks.ctx.Err() == nil; {
		changed := c.store.nextChange()
		_, dropErr := c.DropReplica(ctx, to, DropOptions{})
		if dropErr == nil && c.raft.runner().ReadIndex(ctx) == nil {
			return c.store.epoch(), err
		}
		_ = awaitChange(ctx, changed, backoff) // The loop checks ctx.
		backoff = min(2*backoff, retryInterval)
	}
	return 0, err
}

// errReplicaEnded means that the replica's incarnation has ended.
var errReplicaEnded = errors.New("the replica's incarnation has ended")

// proposeForReplica is like proposeReplicaChange, for an entry that is valid only for the incarnation at the other end
// of the link. A later incarnation may have lost what that one had acknowledged.
func (c *Cluster) proposeForReplica(
	ctx context.Context, replica topology.Replica,
	newEntry func(self *catalog.Member, other catalog.IncarnationRef) *catalog.Entry,
) (epoch uint64, err error) {
	return c.proposeReplicaChange(ctx, replica.Member, func(self, other *catalog.Member) *catalog.Entry {
		if other.IncarnationID != replica.IncarnationID || other.Incarnation == 0 {
			return nil
		}
		return newEntry(self, catalog.IncarnationRef{ID: other.ID, Incarnation: other.Incarnation})
	})
}

// proposeReplicaChange proposes an entry about this node's replica on a member, and retries until the outcome is
// certain. Each entry names the version of the log that it is based on, so duplicate and late entries have no effect.
// It returns errReplicaEnded if the member has left or newEntry returns nil.
func (c *Cluster) proposeReplicaChange(
	ctx context.Context, member topology.MemberNumber, newEntry func(self, other *catalog.Member) *catalog.Entry,
) (epoch uint64, err error) {
	for {
		var e *catalog.Entry
		isCurrent := false
		c.store.read(func(s *catalog.State) {
			self, other := s.ByID(c.self.id.ID), s.ByNumber(member)
			if isCurrent = self != nil && self.Incarnation == c.self.incarnation; isCurrent && other != nil {
				e = newEntry(self, other)
			}
		})
		switch {
		case !isCurrent:
			return 0, errIncarnationEnded
		case e == nil:
			return 0, errReplicaEnded
		}
		r, err := c.Propose(ctx, e)
		if !errors.Is(err, catalog.StaleEpoch) && !errors.Is(err, catalog.StaleIncarnation) {
			return r.Epoch, err
		}
		// Catch up with the leader before retrying.
		if err := c.await(ctx, func() bool { return c.store.epoch() >= r.Epoch }); err != nil {
			return 0, err
		}
	}
}
