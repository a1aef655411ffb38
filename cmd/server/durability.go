package server

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/coordinator/recovery"
	"github.com/troupedb/troupe/coordinator/replication"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/persist"
)

// cleanShutdownFile is a file in --dir that records the last incarnation that synced its entire log before it exited.
const cleanShutdownFile = "closed"

// durability is the part of a node's storage that lets the cluster recover from a power loss. It takes part in recovery
// points and checkpoints newly promoted shards. It implements recovery.Disk.
type durability struct {
	s        *storage // nil if the node has no on-disk log
	g        *Gateway // nil until the node is a member
	options  persist.Options
	recovery recovery.Node
	flusher  recovery.Flusher

	incarnation uint64 // set once the node is a member
	truncatedAt uint64 // see catalog.Restart

	layout        atomic.Uint64 // layout version of the last applied topology
	checkpointing atomic.Int32  // unfinished calls to checkpointPromoted
}

// init must be called before the data directory is loaded.
func (dur *durability) init(s *storage) {
	dur.s, dur.recovery.Log = s, s.log
	if name := clock.BootID(); name != "" {
		sum := sha256.Sum256([]byte(name))
		dur.recovery.Boot = binary.LittleEndian.Uint64(sum[:]) | 1
	}
}

// join is called once the node is a member. It returns the options for storing replicas on disk.
func (dur *durability) join(g *Gateway) replication.DiskOptions {
	dur.g, dur.recovery.Disk, dur.recovery.Catalog = g, dur, cluster.RecoveryPoints{Cluster: g.member.Cluster}
	if dur.flusher.Flush = dur.flush; dur.s == nil {
		return replication.DiskOptions{}
	}
	if me := g.member.Topology().LocalMember(); me != nil {
		dur.incarnation = me.Incarnation
	}
	return replication.DiskOptions{
		Dir: filepath.Join(dur.s.dir, replicasDir), Policy: dur.policy, ShardsDurable: dur.shardsDurable, AwaitRecoveryPoint: dur.recovery.AwaitNewPoint,
		MinRewriteSize: func() int64 { return dur.s.settings.Load().MinBytes },
	}
}

// retainHandedOffShards keeps the on-disk data of the shards that this node handed off for a graceful restart, so that
// only the changes made since then have to be sent back.
func (dur *durability) retainHandedOffShards() {
	if dur.s == nil {
		return
	}
	dur.s.mu.Lock()
	defer dur.s.mu.Unlock()
	d := dur.g.Node.Env.Topology.Load()
	for i, a := range d.Assignments {
		if prev, ok := dur.s.restored.HandedOff[i]; ok && a.PreferredPrimary == d.Self && a.FromSwitchover() && a.Epoch == prev.Epoch+1 {
			dur.s.replication.Retain(i, prev.Epoch, prev.KS)
			delete(dur.s.restored.HandedOff, i)
		}
	}
	dur.s.restored.CloseHandedOff()
}

func (dur *durability) policy() persist.Policy { return syncPolicies[dur.s.settings.Load().Sync] }

// applyTopology starts checkpointing the shards that were promoted on this node between before and d. They need a
// checkpoint because their data came from a replica, so the node's own log holds only later changes.
func (dur *durability) applyTopology(before, d *topology.Topology) {
	if dur.s == nil {
		return
	}
	var promoted []*shard.Handle
	for i, a := range d.Assignments {
		if a.Primary == d.Self && a.PromotedFrom != 0 && (i >= len(before.Assignments) || before.Assignments[i].Epoch != a.Epoch) {
			promoted = append(promoted, dur.g.Node.Env.Shards[i])
		}
	}
	if len(promoted) > 0 {
		dur.checkpointing.Add(1)
		dur.s.wg.Go(func() { dur.checkpointPromoted(promoted) })
	}
	dur.layout.Store(d.LayoutVersion())
}

// checkpointRetryDelay is the delay before a failed checkpoint of promoted shards is retried.
const checkpointRetryDelay = 10 * time.Second

// checkpointPromoted waits for the promoted shards to open and then checkpoints them. It retries until it succeeds or
// the node stops.
func (dur *durability) checkpointPromoted(promoted []*shard.Handle) {
	var opened sync.WaitGroup
	opened.Add(len(promoted))
	for _, h := range promoted {
		h.Send(shard.Func(func(*engine.Engine) { opened.Done() }))
	}
	for opened.Wait(); dur.s.ctx.Err() == nil; {
		err := persist.CheckpointPromoted(dur.s.ctx, dur.s.store, promoted, dur.g.CommandCounter())
		if err == nil {
			dur.checkpointing.Add(-1)
			return
		}
		if dur.s.ctx.Err() == nil {
			dur.s.logger.Error("cannot checkpoint promoted shards; will retry", "error", err)
		}
		select {
		case <-dur.s.ctx.Done():
		case <-time.After(checkpointRetryDelay):
		}
	}
}

// shardsDurable implements replication.DiskOptions.ShardsDurable.
func (dur *durability) shardsDurable(layout uint64) bool {
	d := dur.g.Node.Env.Topology.Load()
	closed := func(h *shard.Handle) bool { return d.IsLocal(h.Index) && h.RemotePrimary() != 0 }
	return dur.layout.Load() == layout && dur.checkpointing.Load() == 0 && !slices.ContainsFunc(dur.g.Node.Env.Shards, closed)
}

// RecoveryPointsEnabled implements recovery.Disk.
func (dur *durability) RecoveryPointsEnabled() bool {
	return dur.s != nil && dur.policy() == persist.EverySecond
}

// Ready implements marks.Disk.
func (dur *durability) Ready(process topology.IncarnationID, layout uint64) bool {
	return dur.s != nil && dur.g.Node.Env.Incarnation() == process && dur.shardsDurable(layout)
}

// SyncTo implements recovery.Disk.
func (dur *durability) SyncTo(ctx context.Context, m *catalog.RecoveryPoint) (copies bool, err error) {
	dur.s.logger.Debug("syncing log for recovery point", "position", m.PositionOf(dur.g.Node.Env.Incarnation()).Position)
	if err := dur.s.sync(); err != nil {
		return false, err
	}
	return dur.s.replication.Sync(ctx, m)
}

// flush implements recovery.Flusher.Flush.
func (dur *durability) flush() recovery.Durability {
	durable, err := recovery.Flush(dur.g.storage.ctx, cluster.RecoveryPoints{Cluster: dur.g.member.Cluster}, dur.g.Node.Env.Topology.Load())
	if err != nil {
		dur.g.log.Debug("cannot make changes durable yet", "error", err)
	}
	return durable
}

// Flusher implements session.Flushing.
func (m *member) Flusher() *recovery.Flusher { return &m.g.storage.durability.flusher }

// close closes the store and, if that succeeds, records a clean shutdown for this incarnation.
func (dur *durability) close() error {
	if err := errors.Join(dur.s.sync(), dur.s.store.Close()); err != nil || dur.incarnation == 0 {
		return err
	}
	f, err := os.Create(filepath.Join(dur.s.dir, cleanShutdownFile))
	if err != nil {
		return err
	}
	_, err = f.WriteString(strconv.FormatUint(dur.incarnation, 10))
	return errors.Join(err, f.Sync(), f.Close())
}

// RestartInfo implements cluster.Disk.
func (s *storage) RestartInfo() catalog.RestartInfo {
	text, _ := os.ReadFile(filepath.Join(s.dir, cleanShutdownFile)) // a missing file means no known clean shutdown
	closed, _ := strconv.ParseUint(string(text), 10, 64)
	s.mu.Lock()
	defer s.mu.Unlock()
	return catalog.RestartInfo{ReplicaLogs: replication.StoredReplicas(filepath.Join(s.dir, replicasDir)), BootID: s.durability.recovery.Boot, CleanShutdown: closed, TruncatedAt: s.durability.truncatedAt}
}

// ClaimSwitchoverShards implements cluster.Disk.
func (s *storage) ClaimSwitchoverShards(by topology.IncarnationID, epochs map[int]uint64) error {
	all, err := replication.LoadSwitchedOver(filepath.Join(s.dir, replicasDir), by, epochs)
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, d := range all { // iteration order does not matter
		if old, ok := s.restored.Shards[i]; ok {
			old.KS.Close()
		}
		s.log.LogShardData(i, d.Epoch, d.KS)
		s.restored.Shards[i] = d
	}
	return errors.Join(err, s.sync())
}

// Truncate implements cluster.Disk. If it truncates the log, it reloads all data.
func (s *storage) Truncate(position uint64) error {
	s.mu.Lock()
	store, end := s.store, s.log.Last()
	if s.durability.truncatedAt = position; end <= position {
		s.mu.Unlock()
		return nil
	}
	s.store = nil
	s.restored.Close()
	s.mu.Unlock()
	if err := store.Close(); err != nil {
		return err
	}
	if err := persist.Truncate(s.fs, position, end); err != nil {
		return err
	}
	return s.load()
}
