package replication

import (
	"context"
	"encoding/binary"
	"errors"
	"path/filepath"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// DiskOptions configures how a node stores its replicas on disk.
type DiskOptions struct {
	Dir string // if "", replicas are kept in memory only and the other fields are unused
	// Files is the file tree that holds Dir.
	Files vfs.Disk
	// Policy returns the current fsync policy.
	Policy func() persist.Policy
	// Full reports whether the node refuses writes because of its disk.
	Full func() bool
	// MinRewriteSize returns the size in bytes above which a replica's files may be rewritten. The files must also be
	// more than twice as large as the replica's data.
	MinRewriteSize func() int64
	// ShardsDurable reports whether all of this node's primary shards in the given layout version are stored in its own
	// data directory.
	ShardsDurable func(layout uint64) bool
	// AwaitRecoveryPoint blocks until recovery can no longer truncate the log to before the current position; see
	// recovery.Node.AwaitNewPoint.
	AwaitRecoveryPoint func(context.Context) error
}

const (
	// maintenanceInterval is how often replica files are checked, and syncInterval is how often they are synced.
	maintenanceInterval = 100 * time.Millisecond
	syncInterval        = time.Second
	// diskRetryDelay is how long to wait after a disk error before writing a replica to disk again.
	diskRetryDelay = 10 * time.Second
	// savePauseFactor throttles saving while the primary is accepting writes. After each chunk of a shard, saving
	// pauses for this multiple of the time that the chunk took.
	savePauseFactor = 3
)

// diskState is the on-disk state of a localReplica. It is guarded by the replica's mutex.
type diskState struct {
	files          *replicaFiles // nil if the replica is not on disk
	failedAt       time.Time     // time of the last disk error, or zero
	completeLayout uint64        // last layout version in which the files held all of the primary's shards
	savedBytes     int64         // shard bytes saved since the last rewrite began
	// Files numbered below this can be deleted once all shards are saved; 0 if there are none.
	obsoleteBefore int
	switchedOver   bool // this node took shards from the replica in a switchover
}

// diskManager maintains the files of a node's local replicas.
type diskManager struct{ *Manager }

// replicaPath returns the directory of the replica of the given primary.
func (dm diskManager) replicaPath(primary topology.IncarnationID) string {
	return replicaDir(dm.opts.Disk.Dir, primary)
}

// open opens a replica's files when its first link starts. If reload is set, the replica resumes from the existing
// files instead of starting empty. It runs on the replica's apply goroutine.
func (dm diskManager) open(replica *localReplica, reload bool) {
	replica.mu.Lock()
	skip := dm.opts.Disk.Dir == "" || replica.disk != diskState{}
	replica.mu.Unlock()
	path := dm.replicaPath(replica.primary.IncarnationID)
	if skip {
		return
	}
	// The link is from a failed primary. Leave its files alone, because they may still be needed.
	if _, promoted := promotedAt(dm.opts.Disk.Files, path); promoted {
		return
	}
	var f *replicaFiles
	var l *replicaLoader
	var err error
	if reload {
		if f, l, err = openFiles(dm.opts.Disk.Files, path, 0); err != nil {
			dm.opts.Logger.Warn("cannot load replica from disk; it needs a full sync", "error", err)
		}
	}
	if f == nil {
		f, err = newFiles(dm.opts.Disk.Files, path)
	}
	replica.mu.Lock()
	defer replica.mu.Unlock()
	if replica.disk.files = f; l != nil {
		replica.standby.Close()
		replica.setStandby(l.IntoStandby())
		replica.log.Restore(&l.log)
	}
	dm.handleError(replica, err)
}

// write appends received frames to the replica's files. reset is true if a frameReset among them discards
// earlier frames. The caller must hold replica.mu.
func (dm diskManager) write(replica *localReplica, frames []byte, reset bool) {
	f := replica.disk.files
	if f == nil || len(frames) == 0 {
		return
	}
	if reset {
		replica.disk.obsoleteBefore, _ = f.Rotate() // Append returns the same error
		replica.disk.completeLayout = 0
	}
	err := f.Append(frames)
	if err == nil && dm.opts.Disk.Policy() == persist.Always {
		err = f.Sync()
	}
	dm.handleError(replica, err)
}

// appendFrame writes a frame that did not come from the replica's link. The caller must hold replica.mu.
func (dm diskManager) appendFrame(replica *localReplica, frame []byte) {
	if f := replica.disk.files; f != nil {
		dm.handleError(replica, f.appendFrame(frame))
	}
}

// markSwitchedOver records in a replica's files that this node has become the primary of some of its shards, and syncs
// the files. The primary logs the switchover too, but that record may never arrive. The shards' data must be durable
// before this node logs changes on top of it.
func (dm diskManager) markSwitchedOver(replica *localReplica, topo *topology.Topology, shards []int) {
	var frames []byte
	for _, n := range shards {
		if a := &topo.Assignments[n]; a.FromSwitchover() && a.PromotedFrom == replica.primary.IncarnationID {
			frames = append(binary.LittleEndian.AppendUint32(frames, switchedOverBytes), frameSwitchedOver)
			for _, field := range []uint64{uint64(n), a.SinceEpoch - 1, a.Base.Position} {
				frames = binary.LittleEndian.AppendUint64(frames, field)
			}
		}
	}
	replica.mu.Lock()
	if len(frames) == 0 || replica.closed {
		replica.mu.Unlock()
		return
	}
	dm.write(replica, frames, false)
	f := replica.disk.files
	replica.disk.switchedOver = f != nil
	replica.mu.Unlock()
	_ = dm.flush(f) // The next write reports any error.
}

// handleError deletes a replica's files if err is not nil, so that they cannot be mistaken for a complete replica. The
// caller must hold replica.mu.
func (dm diskManager) handleError(replica *localReplica, err error) {
	if err == nil {
		return
	}
	_ = replica.disk.files.close() // would report the same error
	replica.disk = diskState{failedAt: time.Now()}
	replica.memoryOnly.Store(true)
	dm.opts.Logger.Error("cannot write replica to disk; keeping it in memory only until the disk recovers",
		"primary", dm.opts.Topology.Load().NameOf(replica.primary.Member),
		"error", errors.Join(err, dm.opts.Disk.Files.RemoveAll(dm.replicaPath(replica.primary.IncarnationID))))
}

// run saves, rewrites, syncs and removes replica files until the node stops.
func (dm diskManager) run() {
	ticker := dm.opts.Clock.NewSharedTicker(maintenanceInterval)
	defer ticker.Stop()
	for lastSync := time.Now(); ; {
		select {
		case <-dm.ctx.Done():
			return
		case <-ticker.C:
		}
		topo := dm.opts.Topology.Load()
		dm.saveForSwitchback(topo)
		for _, replica := range dm.inSyncReplicas(topo) {
			replica.mu.Lock()
			due, disk := dm.rewriteDue(replica), replica.disk
			replica.mu.Unlock()
			if due {
				replica.whenApplied(func() { dm.rewrite(replica, topo) })
			}
			if due || disk.obsoleteBefore != 0 ||
				disk.files != nil && disk.completeLayout != topo.LayoutVersion() && isInSync(topo, replica) {
				dm.save(replica, topo)
			}
		}
		if time.Since(lastSync).Round(maintenanceInterval) >= syncInterval {
			if lastSync = time.Now(); dm.opts.Disk.Policy() != persist.Never {
				_, _ = dm.Sync(dm.ctx, &catalog.RecoveryPoint{}) // the next write reports any error
			}
			dm.removeObsolete()
		}
	}
}

// sleep waits for d. It returns false if ctx is done first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// inSyncReplicas returns the local replicas that the catalog lists in their primary's in-sync set.
func (dm diskManager) inSyncReplicas(topo *topology.Topology) (replicas []*localReplica) {
	for i := range topo.Members {
		if m, me := &topo.Members[i], topo.LocalMember(); me != nil && m.HasInSyncReplica(me) {
			if replica := dm.findLocal(m.IncarnationID); replica != nil {
				replicas = append(replicas, replica)
			}
		}
	}
	return replicas
}

// saveForSwitchback saves this node's replicas of the nodes that are temporarily serving its shards. Those nodes do not
// switch the shards back until the shards are on this node's disk.
func (dm diskManager) saveForSwitchback(topo *topology.Topology) {
	for i := range topo.Members {
		m := &topo.Members[i]
		returning := func(a topology.Assignment) bool {
			return a.Primary == m.Number && a.PreferredPrimary != 0 && a.PreferredPrimary == topo.Self
		}
		if replica := dm.findLocal(m.IncarnationID); replica != nil &&
			slices.ContainsFunc(topo.Assignments, returning) {
			replica.whenApplied(func() {
				if replica.disk.files == nil && dm.rewriteDue(replica) {
					dm.startRewrite(replica)
				}
			})
			dm.save(replica, topo)
		}
	}
}

// unsavedShards returns how many of a replica's shards are missing from its files. The result is 0 if the node has no
// disk, and at least 1 while the disk is failing. If no shard is missing, it syncs the files. It runs on the replica's
// apply goroutine.
func (dm diskManager) unsavedShards(replica *localReplica) (count uint64) {
	replica.mu.Lock()
	defer replica.mu.Unlock()
	// During a rewrite, nothing counts as missing if the older files hold every shard of the current layout.
	if replica.disk.files != nil &&
		(replica.disk.obsoleteBefore == 0 || replica.disk.completeLayout != dm.opts.Topology.Load().LayoutVersion()) {
		count = uint64(replica.standby.UnsavedCount())
	}
	if f := replica.disk.files; f != nil && count == 0 {
		replica.mu.Unlock()
		err := dm.flush(f)
		if replica.mu.Lock(); replica.disk.files == f {
			dm.handleError(replica, err)
		}
	}
	if replica.disk.files == nil && !replica.disk.failedAt.IsZero() {
		return 1
	}
	return count
}

// trouble returns the response to a frameGetDiskTrouble. It runs on the replica's apply goroutine.
func (dm diskManager) trouble(replica *localReplica) uint64 {
	if dm.opts.Disk.Dir != "" && dm.opts.Disk.Full() {
		return 1
	}
	return dm.unsavedShards(replica)
}

// flush syncs a replica's files. It does nothing if f is nil or appendfsync is no.
func (dm diskManager) flush(f *replicaFiles) error {
	if f == nil || dm.opts.Disk.Policy() == persist.Never {
		return nil
	}
	return f.Sync()
}

// appliedEpoch returns the epoch of the last topology that this node applied. It returns 0 while the replica's files
// may be the only durable copy of shards that were switched over to this node. It runs on the replica's apply
// goroutine.
func (dm diskManager) appliedEpoch(replica *localReplica) uint64 {
	epoch := dm.topologyEpoch()
	replica.mu.Lock()
	switchedOver := replica.disk.switchedOver
	replica.mu.Unlock()
	if switchedOver && !dm.opts.Disk.ShardsDurable(dm.opts.Topology.Load().LayoutVersion()) {
		return 0
	}
	return epoch
}

// isInSync reports whether the replica is in sync and holds all of its primary's shards.
func isInSync(topo *topology.Topology, replica *localReplica) bool {
	return slices.Contains(topo.InSyncReplicas(replica.primary.Member), topo.LocalMember())
}

// hasAllShards is like isInSync, but does not count a shard that is still in the table of copies. It must be called
// from whenApplied.
func hasAllShards(topo *topology.Topology, replica *localReplica) bool {
	epochs := replica.standby.Epochs()
	for n, a := range topo.Assignments {
		if a.Primary == replica.primary.Member && a.UnderReplicated && a.PreferredPrimary == 0 && epochs[n] != a.Epoch {
			return false
		}
	}
	return isInSync(topo, replica)
}

// rewriteDue reports whether a replica's files should be rewritten, because they have grown too large or a retry after
// a disk error is due. The caller must hold replica.mu.
func (dm diskManager) rewriteDue(replica *localReplica) bool {
	if f := replica.disk.files; f != nil {
		return f.Bytes() > max(dm.opts.Disk.MinRewriteSize(), 2*replica.disk.savedBytes,
			2*replica.standbyRef.Load().Used())
	}
	return !replica.disk.failedAt.IsZero() && time.Since(replica.disk.failedAt) > diskRetryDelay
}

// rewrite starts writing a replica to new files. It first records whether the current files hold all shards, so that a
// switchover need not wait for the new files. It must be called from whenApplied.
//
// It does nothing while a shard is moving to the primary. Such a shard cannot be saved until it has opened, so the new
// files would lack it when its move commits.
func (dm diskManager) rewrite(replica *localReplica, topo *topology.Topology) {
	if replica.disk.files != nil && len(replica.standby.Arriving()) > 0 {
		return
	}
	if replica.disk.files != nil && hasAllShards(topo, replica) && replica.standby.UnsavedCount() == 0 {
		replica.disk.completeLayout = topo.LayoutVersion()
	}
	dm.startRewrite(replica)
}

// startRewrite starts writing a replica to new files. It must be called from whenApplied.
func (dm diskManager) startRewrite(replica *localReplica) {
	var err error
	if replica.disk.savedBytes = 0; replica.disk.files == nil {
		replica.disk.files, err = newFiles(dm.opts.Disk.Files, dm.replicaPath(replica.primary.IncarnationID))
	} else {
		replica.disk.obsoleteBefore, err = replica.disk.files.Rotate()
	}
	dm.handleError(replica, err)
	replica.standby.MarkUnsaved()
	dm.write(replica, rewritePrologue(replica.standby, &replica.log), false)
}

// saveChunk writes the next chunk of unsaved shard data to a replica's files, and returns false if nothing is left to
// save. It must be called from whenApplied.
func (dm diskManager) saveChunk(replica *localReplica) bool {
	if replica.disk.files == nil {
		replica.standby.MarkUnsaved() // cancels the snapshot scan
		return false
	}
	frame, err := replica.standby.Save()
	if dm.handleError(replica, err); frame != nil {
		replica.disk.savedBytes += int64(len(frame))
		dm.appendFrame(replica, frame)
	}
	return frame != nil
}

// save writes the shards that are missing from a replica's files, and then deletes the obsolete files.
func (dm diskManager) save(replica *localReplica, topo *topology.Topology) {
	var prev diskState
	var pause time.Duration
	hasMore, lastPosition := true, uint64(0)
	step := func() {
		began := time.Now()
		switch hasMore, pause = dm.saveChunk(replica), 0; {
		case hasMore && replica.log.Stored() != lastPosition:
			lastPosition, pause = replica.log.Stored(), savePauseFactor*time.Since(began)
		case !hasMore && replica.disk.files != nil:
			replica.memoryOnly.Store(false)
			// Keep the old files until this node's shards are durable, because they may be the only copy of shards that
			// were switched over to this node.
			if dm.opts.Disk.ShardsDurable(dm.opts.Topology.Load().LayoutVersion()) {
				prev, replica.disk.obsoleteBefore = replica.disk, 0
			}
			if hasAllShards(topo, replica) {
				replica.disk.completeLayout = topo.LayoutVersion()
			}
		}
	}
	for hasMore && dm.ctx.Err() == nil && replica.whenApplied(step) {
		time.Sleep(pause)
	}
	if prev.obsoleteBefore != 0 && dm.opts.Disk.AwaitRecoveryPoint(dm.ctx) == nil {
		// On failure, the files are deleted by the next rewrite or along with their directory.
		_ = prev.files.RemoveBefore(prev.obsoleteBefore)
	}
}

// removeObsolete deletes the directories of replicas that are no longer needed.
func (dm diskManager) removeObsolete() {
	trash := filepath.Join(dm.opts.Disk.Dir, "trash")
	for _, primary := range StoredReplicas(dm.opts.Disk.Files, dm.opts.Disk.Dir) {
		dm.swapMu.Lock()
		topo := dm.opts.Topology.Load()
		m := topo.ByIncarnation(primary)
		needed := m != nil && (m.DiskReplica == topo.Self || replicates(topo, m.Number))
		var err error
		if !needed && topo.LocalMember() != nil && dm.findLocal(primary) == nil &&
			dm.opts.Disk.ShardsDurable(topo.LayoutVersion()) && dm.ctx.Err() == nil {
			// Deleting can be slow, so it is done outside the lock.
			err = dm.opts.Disk.Files.Rename(dm.replicaPath(primary), trash)
		}
		dm.swapMu.Unlock()
		if err = errors.Join(err, dm.opts.Disk.Files.RemoveAll(trash)); err != nil {
			dm.opts.Logger.Warn("cannot remove obsolete replica files", "error", err)
		}
	}
}

// Sync makes this node's in-sync replicas durable up to a recovery point. For each replica, it waits for the primary's
// log to reach that point and then syncs the files. complete is false if any replica is not completely on disk.
func (mgr *Manager) Sync(ctx context.Context, point *catalog.RecoveryPoint) (complete bool, err error) {
	complete = true
	topo := mgr.opts.Topology.Load()
	for _, replica := range (diskManager{mgr}).inSyncReplicas(topo) {
		replica.mu.Lock()
		for replica.log.Stored() < point.PositionOf(replica.primary.IncarnationID).Position {
			replica.mu.Unlock()
			if replica.disconnectedFor(0) || !sleep(ctx, time.Millisecond) {
				return false, errors.Join(errClosed, ctx.Err())
			}
			replica.mu.Lock()
		}
		f := replica.disk.files
		complete = complete && f != nil && replica.disk.completeLayout == topo.LayoutVersion()
		replica.mu.Unlock()
		if f != nil {
			err = errors.Join(err, f.Sync())
		}
	}
	return complete, err
}
