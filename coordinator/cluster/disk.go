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

// A node with a disk keeps its data across restarts. It lists the stored shards when it joins, and the catalog compares
// them with the shards' epochs.

// storedShards returns the shards that the node reports when it joins. Once the node is running, these are the shards
// that the catalog last assigned to it.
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

// readIndexTimeout is how long a starting node waits for a catalog leader on each join attempt. A node that has been
// removed never finds one.
const readIndexTimeout = time.Second

// catchUp waits until this node has applied all committed catalog entries, and reports whether it succeeded.
func (c *Cluster) catchUp(ctx context.Context) bool {
	read := func(timeout time.Duration) bool {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return c.raft().ReadIndex(ctx) == nil
	}
	return read(readIndexTimeout) || c.raft().Status().Leader != 0 && read(proposeTimeout)
}

// claimSwitchoverShards recovers shards that the previous incarnation received by switchover but did not open before it
// stopped. They would otherwise restart empty. It returns the shards that it searched for. The catalog refuses a node
// that skips this step with catalog.UnclaimedShards.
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
	for from, epochs := range all { // Iteration order does not affect the result.
		if err := c.opts.Disk.ClaimSwitchoverShards(from, epochs); err != nil {
			c.opts.Logger.Error("cannot read switchover shards from disk", "error", err)
		}
		searched = slices.AppendSeq(searched, maps.Keys(epochs))
	}
	return searched
}

// storedShardsAfterSearch is like storedShards, but also marks the searched shards that claimSwitchoverShards did not
// find.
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

// unclaimedShards returns the epochs of the shards that member n has just received by switchover but does not have in
// stored, grouped by source incarnation.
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

// isOrphan reports whether this node has shard data but has lost its catalog log. Such a node neither bootstraps a new
// cluster nor joins a different one.
func (c *Cluster) isOrphan() bool {
	id, _ := c.store.cluster()
	return id == "" && c.id.Cluster != "" && len(c.storedShards()) > 0
}

// rebuildCatalog makes an orphaned node the only member of its cluster, with the data on its disk and the settings that
// it was started with.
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
		return fmt.Errorf("cannot rebuild the catalog (%w): restart this node", err)
	}
	c.store.setStatus(r.Status())
	c.raftRunner.Store(r)
	c.opts.Logger.Warn("catalog rebuilt from this node's data at operator request", "shards", len(data), "of", c.id.Shards)
	return nil
}

// moveDataAside moves data that the cluster has abandoned out of the way, so that the node can join empty.
func (c *Cluster) moveDataAside() error {
	path, err := c.opts.Disk.MoveAside()
	if err != nil {
		return fmt.Errorf("cannot move aside the outdated data in --dir %s: %w", c.opts.Dir, err)
	}
	c.opts.Logger.Warn("outdated data moved aside: the cluster continued without this node", "folder", path)
	c.reportProgress("this node's data is outdated and was moved to " + path)
	return nil
}

// initialEpochs returns the shard epochs if the shards should start with data that this node saved somewhere other than
// on a Disk. That applies when the node bootstraps the cluster or is its only member. Otherwise it returns nil.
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

// errRemoved means that the cluster removed this node while it was running with data on its disk.
var errRemoved = errors.New("this node was removed from the cluster: restart it to move its outdated data aside and rejoin empty")

// wasRemoved reports whether a running node with shards on its disk has just been removed from the catalog. It also
// stops the node from rejoining automatically, which would discard those shards.
func (f *catalogWatcher) wasRemoved(d *topology.Topology) bool {
	return f.c.opts.Disk != nil && f.last != nil && d.Self == 0 && shardCount(f.last, f.last.Self) > 0 && !f.c.leaving.Swap(true)
}

// diskMissingError explains what to do when the node's directory does not contain the data that the catalog expects.
func (c *Cluster) diskMissingError() error {
	return fmt.Errorf("--dir %s no longer contains this node's %d shards: restore the data. If it is permanently lost, run `troupe cluster remove %s --host HOST --port PORT` against another node, which promotes a replica if there is one, and then restart this node. If there is no other node, use a different --dir",
		c.opts.Dir, c.ShardCount(), c.opts.Name)
}

var errTruncate = errors.New("cannot roll this node's data back to the last recovery point after a cluster-wide power failure")

// handleJoinResult returns the error, if any, for the result of this node's join. On catalog.TruncationRequired it
// truncates the log first, so the caller can retry.
func (c *Cluster) handleJoinResult(r catalog.Result) error {
	if r.Refused == catalog.TruncationRequired && c.opts.Disk != nil && c.hooks.Load() == nil {
		c.opts.Logger.Warn("cluster-wide power failure: rolling back to the last recovery point to keep transactions atomic")
		if err := c.opts.Disk.Truncate(r.Move); err != nil {
			return fmt.Errorf("%w: %w", errTruncate, err)
		}
	}
	return r.Err()
}
