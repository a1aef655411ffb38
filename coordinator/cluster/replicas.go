package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/consensus"
)

// errProcessOver: the process that a copy is at, or this one, is over.
var errIncarnationEnded = errors.New("the process is over")

// AddCopy says that a process has a copy of all of this node's log, and the data of these shards under their present epochs.
// From before the call until DropCopy has returned nothing counts as safe that is not there. It returns once the catalog has
// it so. Until DropCopy has returned nil that may still come to be after an error. catalog.ShardMissing: this node has another
// shard, or has one under another epoch by now.
func (c *Cluster) AddReplica(ctx context.Context, replica topology.Replica, stored []topology.StoredShard) error {
	return c.proposeReplicaChange(ctx, replica, func(me *catalog.Member, ref catalog.IncarnationRef) *catalog.Entry {
		return catalog.NewReplicaAdd(me, ref, stored)
	})
}

// DropCopy says that a copy may lack something from now on. Only when it returns nil is that certain not to be promoted.
// alone: this node has no link to any other member. catalog.CopyNeeded: the copy is needed, as this node is about to be taken
// over from. retained reports that the replica keeps its data, so that the catalog lists it as a stale replica.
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

// Cover says that all copies of this node's log have the data of these shards, under their present epochs. If the copies change
// meanwhile it may have no effect: a newer directory comes then, by which the shards are Bare still.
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

// HandOver gives shards with these epochs, which nobody may serve now, to a process that has all of them by a copy of this node's
// log. lent: this node rests, and is to have them back. The outcome is certain when it returns, unless this node stops: nil, or
// the process gets none, and does not count as a copy any more. follow returns once the node follows the catalog up to an epoch.
func (c *Cluster) Switchover(ctx context.Context, to topology.Replica, shards []topology.StoredShard, temporary bool, awaitEpoch func(epoch uint64)) error {
	err := c.proposeReplicaChange(ctx, to, func(me *catalog.Member, ref catalog.IncarnationRef) *catalog.Entry {
		return catalog.NewSwitchover(me, ref, shards, temporary)
	})
	if err == nil {
		return nil
	}
	for ctx.Err() == nil && c.ctx.Err() == nil { // a late entry must have no effect, and an earlier one may have had one
		if c.DropReplica(ctx, to, false, true) == nil && c.raft().ReadIndex(ctx) == nil {
			awaitEpoch(c.epoch())
			break
		}
		time.Sleep(fastPollInterval)
	}
	return err
}

// errCopyOver: the process that the copy was at is over, so that nobody takes over from it any more.
var errReplicaEnded = errors.New("the copy's process is over")

// agree proposes an entry about a copy of this node's log until it is certain what has become of it. An entry names what the
// catalog had before, so one that arrives twice, or late, has no effect.
func (c *Cluster) proposeReplicaChange(ctx context.Context, replica topology.Replica, entry func(me *catalog.Member, other catalog.IncarnationRef) *catalog.Entry) error {
	for {
		var e *catalog.Entry
		err, ended := errIncarnationEnded, false
		c.store.read(func(s *catalog.State) {
			me, other := s.ByID(c.id.ID), s.ByNumber(replica.Member)
			switch {
			case me == nil || me.Incarnation != c.incarnation:
			case other == nil || other.IncarnationID != replica.IncarnationID || other.Incarnation == 0:
				if err = errReplicaEnded; me.DiskReplica != 0 { // a copy on a disk counts until it is dropped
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
		for c.epoch() < r.Epoch { // this node does not know yet what the leader knows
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

// deposed tells whether another node has taken over from this process.
func (c *Cluster) superseded() (yes bool) {
	c.store.read(func(s *catalog.State) { yes = s.Superseded(c.id.ID, c.incarnation) })
	return yes
}

// entriesWait is how long a process that was refused waits for the catalog's entries to tell it why.
const supersededWait = 2 * time.Second

// deposedSoon is deposed where a refusal may have overtaken the entry that explains it.
func (c *Cluster) awaitSuperseded() bool {
	for deadline := time.Now().Add(supersededWait); !c.superseded(); time.Sleep(supersededWait / 200) {
		if c.ctx.Err() != nil || time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// judged is what the leader says of an entry before it proposes it: which one must come first, or that it is refused.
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
			c.opts.Logger.Warn("a node reaches no other, and its copy is up: that is to take over", "node", primary.Name)
			c.reports.isolated[primary.ID] = primary.Incarnation
			refused = catalog.ReplicaRequired
		default:
			delete(c.reports.isolated, primary.ID)
		}
	})
	return first, refused
}

// isSick tells whether a heartbeat is to have no answer, so that the lease of its node ends and its copy takes over.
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
