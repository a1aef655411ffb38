package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// The data of a node with a disk comes back with its next process. The node says what it has when it joins, and the
// catalog compares that with the epochs of its shards.

// kept returns what the node says of its data when it joins. Once it runs, that is what it had as a member.
func (c *Cluster) storedShards() (all []topology.StoredShard) {
	switch runs := c.hooks.Load() != nil; {
	case c.opts.Disk == nil && (runs || !c.previous.restoredData):
		return nil
	case c.opts.Disk != nil && !runs:
		return c.opts.Disk.StoredShards()
	}
	c.store.read(func(s *catalog.State) {
		m := s.ByID(c.id.ID)
		for i := range s.Shards() {
			if p := s.Assignment(i); m != nil && p.Primary == m.Number {
				all = append(all, topology.StoredShard{Shard: i, Epoch: p.Epoch})
			}
		}
	})
	return all
}

// readPatience is how long a node that starts waits for a leader of the catalog, each time that it asks to join. One that was removed hears of none.
const readIndexTimeout = time.Second

// caughtUp tells whether this node has all entries of the catalog so far.
func (c *Cluster) catchUp(ctx context.Context) bool {
	read := func(timeout time.Duration) bool {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return c.raft().ReadIndex(ctx) == nil
	}
	return read(readIndexTimeout) || c.raft().Status().Leader != 0 && read(proposeTimeout)
}

// claimHanded makes shards a part of the node's data that were handed over to its last process, if that has ended before it opened them.
// Else they would begin empty. It returns the shards that it has looked for. The catalog refuses a node that has not: catalog.HandedFirst.
func (c *Cluster) claimSwitchoverShards(ctx context.Context) (searched []int) {
	if c.opts.Disk == nil || c.hooks.Load() != nil || len(c.opts.Disk.RestartInfo().ReplicaLogs) == 0 || !c.catchUp(ctx) {
		return nil
	}
	var all map[topology.IncarnationID]map[int]uint64
	disk, stored := c.opts.Disk.ID(), c.opts.Disk.StoredShards()
	c.store.read(func(s *catalog.State) {
		if m := s.ByID(c.id.ID); m != nil && m.DiskID == disk && m.Incarnation != c.incarnation {
			all = unclaimedShards(s, m.Number, stored)
		}
	})
	for from, epochs := range all { // the order has no effect
		if err := c.opts.Disk.ClaimSwitchoverShards(from, epochs); err != nil {
			c.opts.Logger.Error("shards that were handed over to this node cannot be read from its disk", "error", err)
		}
		searched = slices.AppendSeq(searched, maps.Keys(epochs))
	}
	return searched
}

// keptAfter is kept, with the word that the disk lacks those of the sought shards which claimHanded has not found.
func (c *Cluster) storedShardsAfterSearch(searched []int) []topology.StoredShard {
	all := c.storedShards()
	c.store.read(func(s *catalog.State) {
		for _, i := range searched {
			a := s.Assignment(i)
			all = slices.DeleteFunc(all, func(k topology.StoredShard) bool { return k.Shard == i && !a.Matches(k) })
			if !slices.ContainsFunc(all, func(k topology.StoredShard) bool { return k.Shard == i }) {
				all = append(all, topology.StoredShard{Shard: i})
			}
		}
	})
	return all
}

// unopened returns the epochs of a member's shards that its data lacks, by the processes that have just handed them over.
func unclaimedShards(s *catalog.State, n topology.MemberNumber, stored []topology.StoredShard) map[topology.IncarnationID]map[int]uint64 {
	all := map[topology.IncarnationID]map[int]uint64{}
	for i := range s.Shards() {
		a := s.Assignment(i)
		is := func(k topology.StoredShard) bool { return k.Shard == i && a.Matches(k) }
		if a.Primary != n || !a.FromSwitchover() || !a.UnderReplicated || slices.ContainsFunc(stored, is) {
			continue
		}
		if all[a.PromotedFrom] == nil {
			all[a.PromotedFrom] = map[int]uint64{}
		}
		all[a.PromotedFrom][i] = a.Epoch
	}
	return all
}

// orphan tells whether this node has data of a cluster whose catalog it does not know, as its log is lost. Then it founds no
// cluster, and joins no other one.
func (c *Cluster) isOrphan() bool {
	id, _ := c.store.cluster()
	return id == "" && c.id.Cluster != "" && len(c.storedShards()) > 0
}

// rebuild makes this node, which is an orphan, the only one of its cluster, with the data that its disk has. The settings
// are those that it was started with.
func (c *Cluster) rebuildCatalog() error {
	data, at := c.storedShards(), time.Now().UnixMilli()
	bootstrap := catalog.NewBootstrap(newID(), c.opts.Cluster, c.id.Shards, c.selfMember(), at, slices.Concat(c.opts.Settings, c.opts.extraSettings())...)
	r, err := c.raft().ForceNewGroup(func() (applied uint64, err error) {
		c.store.mutate(func(s *catalog.State) {
			var next *catalog.State
			if next, err = catalog.Rebuild(bootstrap, c.id.Cluster, c.id.Recoveries, data); err == nil {
				*s, applied = *next, next.Applied()
			}
		})
		return applied, err
	})
	if err != nil {
		return fmt.Errorf("the catalog does not begin anew (%w): stop this node and start it again", err)
	}
	c.store.setStatus(r.Status())
	c.raftRunner.Store(r)
	c.opts.Logger.Warn("the cluster begins anew with the data of this node, as it was told to", "shards", len(data), "of", c.id.Shards)
	return nil
}

// setAside puts the data away that this node has and the cluster does not want any more. The node joins with none.
func (c *Cluster) moveDataAside() error {
	path, err := c.opts.Disk.MoveAside()
	if err != nil {
		return fmt.Errorf("the cluster has given up the data in --dir %s, which cannot be moved aside: %w", c.opts.Dir, err)
	}
	c.opts.Logger.Warn("while this node was away the cluster has given up its data: it is out of date, and is kept aside", "folder", path)
	c.reportProgress("the cluster has given up this node's data, which is kept in " + path)
	return nil
}

// begins returns the epochs of the shards if they begin with what this node has saved elsewhere than on a Disk: it founds
// the cluster, or is the only one that is left of it.
func (c *Cluster) initialEpochs(bootstrap bool) (epochs []uint64) {
	if bootstrap {
		return slices.Repeat([]uint64{1}, c.opts.Shards)
	}
	if c.opts.Disk != nil && len(c.opts.Disk.StoredShards()) > 0 {
		return nil
	}
	c.store.read(func(s *catalog.State) {
		if m := s.Members(); len(m) == 1 && m[0].ID == c.id.ID {
			for i := range s.Shards() {
				epochs = append(epochs, s.Assignment(i).Epoch)
			}
		}
	})
	return epochs
}

// errGivenUp: the cluster has removed this node, which runs, and whose disk has data.
var errRemoved = errors.New("the cluster has given up this node and its data: stop it, and start it again. " +
	"It moves its data aside then, and joins with none")

// expelled tells whether a running node with shards on its disk has been removed from the catalog. It must not join
// again by itself, as it would have to forget them.
func (f *catalogWatcher) wasRemoved(d *topology.Topology) bool {
	return f.c.opts.Disk != nil && f.last != nil && d.Self == 0 && shardCount(f.last, f.last.Self) > 0 && !f.c.leaving.Swap(true)
}

// diskMissing says what to do if this node has other data than its member, or none.
func (c *Cluster) diskMissingError() error {
	return fmt.Errorf("--dir %s does not have the data of this node's %d shards any more: put it back there. If it is lost for good, "+
		"run `troupe cluster remove %s --host HOST --port PORT` against another node, so that a copy takes over if there is one, and start this one again; "+
		"if there is no other node, give it another --dir",
		c.opts.Dir, c.ShardCount(), c.opts.Name)
}

var errTruncate = errors.New("the cluster has lost its power, and this node's data cannot go back to the last moment that all disks have")

// joined returns the error of an entry by which this node joins. With catalog.RewindFirst it has cut off its log, and may ask again.
func (c *Cluster) handleJoinResult(r catalog.Result) error {
	if r.Refused == catalog.TruncationRequired && c.opts.Disk != nil && c.hooks.Load() == nil {
		c.opts.Logger.Warn("the cluster has lost its power: all nodes go back to the last moment that all disks have, so that no transaction is half there")
		if err := c.opts.Disk.Truncate(r.Move); err != nil {
			return fmt.Errorf("%w: %w", errTruncate, err)
		}
	}
	return r.Err()
}
