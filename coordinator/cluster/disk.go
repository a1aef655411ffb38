package cluster

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// localData describes the shard data that this node brings to the cluster. A node with a disk keeps its data across
// restarts. It lists the stored shards when it joins, and the catalog compares them with the shards' epochs.
type localData struct {
	opts  *Options
	self  *localNode
	tasks *taskGroup
	store *store
	raft  *raftGroup

	previousKeys []catalog.KeyCount // the key counts that the previous incarnation recorded
	previousLog  topology.Base      // see Cluster.PreviousLog
	// restored is set if Options.Prepare loaded the shards' initial data from a source other than Options.Disk.
	restored bool
}

// storedShards returns the shards that the node reports when it joins. Once the node is running, these are the shards
// that the catalog last assigned to it.
func (ld *localData) storedShards() (stored []topology.StoredShard) {
	switch running := ld.self.serving.Load() != nil; {
	case ld.opts.Disk == nil && (running || !ld.restored):
		return nil
	case ld.opts.Disk != nil && !running:
		return ld.opts.Disk.StoredShards()
	}
	ld.store.read(func(s *catalog.State) {
		m := s.ByID(ld.self.id.ID)
		for i := range s.Shards() {
			if a := s.Assignment(i); m != nil && a.Primary == m.Number {
				stored = append(stored, topology.StoredShard{Shard: i, Epoch: a.Epoch})
			}
		}
	})
	return stored
}

// Rejoined reports whether this node was already a member before its current incarnation.
func (c *Cluster) Rejoined() bool {
	m, ok := c.store.selfMember()
	return ok && m.HasRestarted()
}

// PreviousLog returns the end of the earlier incarnation's log that this node's log continues without a loss or a
// rollback, or the zero value if there is none or it had no replicas.
func (c *Cluster) PreviousLog() topology.Base { return c.data.previousLog }

// notePreviousLog sets previousLog. The node must have joined, and must not have logged anything since.
func (ld *localData) notePreviousLog() {
	m, _ := ld.store.selfMember()
	if from := m.ResumedFrom(); from.Position == ld.opts.Disk.RestartInfo().Position {
		ld.previousLog = topology.Base{Log: from.IncarnationID, Position: from.Position}
	}
}

// isOrphan reports whether this node has lost its catalog log, but has shard data or the damaged log. Such a node
// neither bootstraps a new cluster nor joins a different one.
func (ld *localData) isOrphan() bool {
	id, _ := ld.store.cluster()
	return id == "" && ld.self.id.Cluster != "" && (len(ld.storedShards()) > 0 || ld.self.dir.logSetAside.Load())
}

// shardsInRanges returns the stored shards whose data covers their slots in ranges, which come from the identity file.
// It leaves out the child of a split that the node never saw commit, whose number another split may have used since.
//
// A node records new ranges before it opens shards with them. If that write failed or was slow, a shard that the node
// has served may not fit. The error then reports it, because a catalog with these ranges would misplace its keys.
func (ld *localData) shardsInRanges(ranges *topology.Slots) (usable []topology.StoredShard, err error) {
	for _, stored := range ld.storedShards() {
		fits := stored.Shard < ranges.Shards()
		if fits && ld.opts.Disk != nil {
			first, count := ranges.Range(stored.Shard)
			fits = ld.opts.Disk.HoldsSlots(stored.Shard, first, count)
		}
		if fits {
			usable = append(usable, stored)
		} else if stored.Epoch != 0 {
			err = fmt.Errorf("the slot ranges in %s are older than the data of shard %d: copy first_slots from "+
				"that file on another node, and restart this node",
				filepath.Join(ld.opts.Dir, identityFile), stored.Shard)
		}
	}
	return usable, err
}

// initialShards returns the arguments of Options.Prepare, or nil if Prepare must not load saved data.
// Loading is allowed if the node bootstraps the cluster, or if it is the only member and has no shards on its Disk.
func (ld *localData) initialShards(bootstrap bool) (slots *topology.Slots, epochs []uint64) {
	if bootstrap {
		return ld.opts.Slots, slices.Repeat([]uint64{1}, ld.opts.Slots.Shards())
	}
	if ld.opts.Disk != nil && len(ld.opts.Disk.StoredShards()) > 0 {
		return nil, nil
	}
	ld.store.read(func(s *catalog.State) {
		if m := s.Members(); len(m) == 1 && m[0].ID == ld.self.id.ID {
			slots = s.Slots()
			for i := range s.Shards() {
				epochs = append(epochs, s.Assignment(i).Epoch)
			}
		}
	})
	return slots, epochs
}

// diskMissingError explains what to do when the node's directory does not contain the data that the catalog expects.
// otherMember holds the flags that direct a command to another node.
func (ld *localData) diskMissingError(otherMember string) error {
	return fmt.Errorf("--dir %s no longer contains this node's %d shards: restore the data. If it is permanently "+
		"lost, run `troupe cluster remove %s %s` against another node, which promotes a replica "+
		"if there is one, and then restart this node. If there is no other node, use a different --dir",
		ld.opts.Dir, ld.store.shardCount(), ld.opts.Name, otherMember)
}

// rollBack rolls the logs on the node's disk back after a cluster-wide power failure.
func (ld *localData) rollBack(limits []catalog.LogPosition) error {
	if ld.opts.Disk == nil {
		return fmt.Errorf("the cluster refused this node: %w", catalog.RollbackRequired)
	}
	ld.opts.Logger.Warn("cluster-wide power failure: rolling back to the last recovery point to keep " +
		"transactions atomic")
	if err := ld.opts.Disk.RollBack(limits); err != nil {
		return fmt.Errorf("cannot roll this node's data back to the last recovery point after a cluster-wide power "+
			"failure: %w", err)
	}
	return nil
}
