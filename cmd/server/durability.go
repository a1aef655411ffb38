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

// closedFile in a node's --dir has the incarnation of the last process that made all of its log durable before it ended.
const cleanShutdownFile = "closed"

// power is what a node with a disk does so that its cluster survives a loss of power. It is the marks.Disk.
type durability struct {
	s        *storage // nil: there is no disk
	g        *Gateway // nil: the node is no member yet
	options  persist.Options
	recovery recovery.Node
	flusher  recovery.Flusher

	incarnation uint64 // of this process, once it is a member
	truncatedAt uint64 // see catalog.Restart

	layout        atomic.Uint64 // that the node follows
	checkpointing atomic.Int32  // calls of secure
}

// begin is called before the disk is read.
func (dur *durability) init(s *storage) {
	dur.s, dur.recovery.Log = s, s.log
	if name := clock.BootID(); name != "" {
		sum := sha256.Sum256([]byte(name))
		dur.recovery.Boot = binary.LittleEndian.Uint64(sum[:]) | 1
	}
}

// join is called when the node is a member, and returns how it keeps its copies.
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

// recall keeps what the disk has of shards that this node has lent, so that only their changes need to come back.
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

// follow brings the data of shards to the disk that this node has taken over with a copy since before: the log has their changes only.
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

// secureAgain is after what time checkpoints of shards that were taken over are tried again.
const checkpointRetryDelay = 10 * time.Second

// secure makes checkpoints of shards that have been told to open.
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
			dur.s.logger.Error("shards that this node has taken over are not on its disk yet", "error", err)
		}
		select {
		case <-dur.s.ctx.Done():
		case <-time.After(checkpointRetryDelay):
		}
	}
}

// secured is partner.Disk.Secured.
func (dur *durability) shardsDurable(layout uint64) bool {
	d := dur.g.Node.Env.Topology.Load()
	closed := func(h *shard.Handle) bool { return d.IsLocal(h.Index) && h.RemotePrimary() != 0 }
	return dur.layout.Load() == layout && dur.checkpointing.Load() == 0 && !slices.ContainsFunc(dur.g.Node.Env.Shards, closed)
}

// Marked implements marks.Disk.
func (dur *durability) RecoveryPointsEnabled() bool {
	return dur.s != nil && dur.policy() == persist.EverySecond
}

// Ready implements marks.Disk.
func (dur *durability) Ready(process topology.IncarnationID, layout uint64) bool {
	return dur.s != nil && dur.g.Node.Env.Incarnation() == process && dur.shardsDurable(layout)
}

// Keep implements marks.Disk.
func (dur *durability) SyncTo(ctx context.Context, m *catalog.RecoveryPoint) (copies bool, err error) {
	dur.s.logger.Debug("the log is made durable", "position", m.PositionOf(dur.g.Node.Env.Incarnation()).Position)
	if err := dur.s.sync(); err != nil {
		return false, err
	}
	return dur.s.replication.Sync(ctx, m)
}

// flush is marks.Flusher.Flush.
func (dur *durability) flush() recovery.Durability {
	durable, err := recovery.Flush(dur.g.storage.ctx, cluster.RecoveryPoints{Cluster: dur.g.member.Cluster}, dur.g.Node.Env.Topology.Load())
	if err != nil {
		dur.g.log.Debug("changes cannot be made durable yet", "error", err)
	}
	return durable
}

// Flusher implements session.Flushing.
func (m *member) Flusher() *recovery.Flusher { return &m.g.storage.durability.flusher }

// close closes the store, and notes that the log of this process is complete.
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

// Restart implements cluster.Disk.
func (s *storage) RestartInfo() catalog.RestartInfo {
	text, _ := os.ReadFile(filepath.Join(s.dir, cleanShutdownFile)) // without it no process is known to have closed its log
	closed, _ := strconv.ParseUint(string(text), 10, 64)
	s.mu.Lock()
	defer s.mu.Unlock()
	return catalog.RestartInfo{ReplicaLogs: replication.StoredReplicas(filepath.Join(s.dir, replicasDir)), BootID: s.durability.recovery.Boot, CleanShutdown: closed, TruncatedAt: s.durability.truncatedAt}
}

// Handed implements cluster.Disk.
func (s *storage) ClaimSwitchoverShards(by topology.IncarnationID, epochs map[int]uint64) error {
	all, err := replication.LoadSwitchedOver(filepath.Join(s.dir, replicasDir), by, epochs)
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, d := range all { // the order has no effect
		if old, ok := s.restored.Shards[i]; ok {
			old.KS.Close()
		}
		s.log.LogShardData(i, d.Epoch, d.KS)
		s.restored.Shards[i] = d
	}
	return errors.Join(err, s.sync())
}

// Rewind implements cluster.Disk. It reads all data again.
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
