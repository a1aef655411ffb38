package replication

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/standby"
)

// DiskOptions configures how a node stores its replicas on disk.
type DiskOptions struct {
	Dir string // if "", replicas are kept in memory only and the other fields are unused
	// Policy returns the current fsync policy.
	Policy func() persist.Policy
	// MinRewriteSize returns the size in bytes above which a replica's files are rewritten, provided that they are also
	// more than twice as large as its data.
	MinRewriteSize func() int64
	// ShardsDurable reports whether the node's own data directory holds every shard for which it is the primary in the
	// given layout version.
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
	// savePauseFactor is the pause after saving a chunk of a shard while the primary is taking writes, as a multiple of
	// the time that the chunk took.
	savePauseFactor = 3
)

// diskState is the on-disk state of a localReplica. It is guarded by the replica's mutex.
type diskState struct {
	files          *replicaFiles // nil if the replica is not on disk
	failedAt       time.Time     // time of the last disk error, or zero
	completeLayout uint64        // last layout version in which the files held all of the primary's shards
	savedBytes     int64         // shard bytes saved since the last rewrite began
	obsoleteBefore int           // files before this one can be deleted once all shards are saved; 0 if none
	switchedOver   bool          // this node took shards from the replica in a switchover
}

// diskManager maintains the files of a node's local replicas.
type diskManager struct{ *Manager }

// open opens a replica's files when its first link starts. If reload is set, the replica resumes from the existing
// files instead of starting empty. It runs on the replica's apply goroutine.
func (dm diskManager) open(c *localReplica, reload bool) {
	c.mu.Lock()
	done := dm.opts.Disk.Dir == "" || c.disk != diskState{}
	c.mu.Unlock()
	path := replicaDir(dm.opts.Disk.Dir, c.primary.IncarnationID)
	if done {
		return
	}
	if _, promoted := promotedAt(path); promoted { // a stale link from a failed primary; its files may still be needed
		return
	}
	var f *replicaFiles
	var l *standby.Loader
	var err error
	if reload {
		if f, l, err = loadFiles(path, 0); err != nil {
			dm.opts.Logger.Warn("cannot load replica from disk; it needs a full sync", "error", err)
		}
	}
	if f == nil {
		f, err = newFiles(path)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.disk.files = f; l != nil {
		c.standby.Close()
		c.setStandby(l.Finish(dm.baseKeyspace, false))
		c.resumePosition, c.position = l.Position(), l.Position()
	}
	dm.handleError(c, err)
}

// write appends received frames to the replica's files. reset indicates that one of them is a frameReset. The caller
// must hold replica.mu.
func (dm diskManager) write(c *localReplica, frames []byte, reset bool) {
	f := c.disk.files
	if f == nil || len(frames) == 0 {
		return
	}
	if reset && c.resumePosition > 0 {
		c.disk.obsoleteBefore, _ = f.Rotate() // Append returns the same error
		c.disk.completeLayout = 0
	}
	err := f.Append(frames)
	if err == nil && dm.opts.Disk.Policy() == persist.Always {
		err = f.Sync()
	}
	dm.handleError(c, err)
}

// appendFrame writes a frame that did not come from the replica's link. The caller must hold replica.mu.
func (dm diskManager) appendFrame(c *localReplica, frame []byte) {
	if f := c.disk.files; f != nil {
		dm.handleError(c, f.appendFrame(frame))
	}
}

// handleError deletes a replica's files if err is not nil, so that they cannot be mistaken for a complete replica. The
// caller must hold replica.mu.
func (dm diskManager) handleError(c *localReplica, err error) {
	if err == nil {
		return
	}
	_ = c.disk.files.close() // would report the same error
	c.disk = diskState{failedAt: time.Now()}
	dm.opts.Logger.Error("cannot write replica to disk; keeping it in memory only until the disk recovers", "primary",
		c.primary.Member,
		"error", errors.Join(err, os.RemoveAll(replicaDir(dm.opts.Disk.Dir, c.primary.IncarnationID))))
}

// run saves, rewrites, syncs and removes replica files until the node stops.
func (dm diskManager) run() {
	for synced := time.Now(); sleep(dm.ctx, maintenanceInterval); {
		d := dm.opts.Topology.Load()
		dm.saveForSwitchback(d)
		for _, c := range dm.countedReplicas(d) {
			c.mu.Lock()
			due, prev := dm.rewriteDue(c), c.disk
			c.mu.Unlock()
			if due {
				c.whenApplied(func() { dm.rewrite(c, d) })
			}
			if due || prev.obsoleteBefore != 0 ||
				prev.files != nil && prev.completeLayout != d.LayoutVersion() && isInSync(d, c) {
				dm.save(c, d)
			}
		}
		if time.Since(synced) >= syncInterval {
			if synced = time.Now(); dm.opts.Disk.Policy() != persist.Never {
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

// countedReplicas returns the local replicas that the catalog lists in their primary's in-sync set.
func (dm diskManager) countedReplicas(d *topology.Topology) (all []*localReplica) {
	for i := range d.Members {
		if m, me := &d.Members[i], d.LocalMember(); me != nil && m.HasInSyncReplica(me) {
			if c := dm.findLocal(m.IncarnationID); c != nil {
				all = append(all, c)
			}
		}
	}
	return all
}

// saveForSwitchback saves the replicas of the nodes that hold shards whose preferred primary is this node. Those nodes
// do not switch the shards back until they are on disk here.
func (dm diskManager) saveForSwitchback(d *topology.Topology) {
	for i := range d.Members {
		m := &d.Members[i]
		returning := func(a topology.Assignment) bool {
			return a.Primary == m.Number && a.PreferredPrimary != 0 && a.PreferredPrimary == d.Self
		}
		if c := dm.findLocal(m.IncarnationID); c != nil && slices.ContainsFunc(d.Assignments, returning) {
			c.whenApplied(func() {
				if c.disk.files == nil && dm.rewriteDue(c) {
					dm.startRewrite(c)
				}
			})
			dm.save(c, d)
		}
	}
}

// unsavedShards returns how many of a replica's shards are missing from its files. The result is 0 if the node has no
// disk, and at least 1 while the disk is failing. If no shard is missing, it syncs the files. It runs on the replica's
// apply goroutine.
func (dm diskManager) unsavedShards(c *localReplica) (count uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	// During a rewrite, nothing counts as missing if the older files hold every shard of the current layout.
	if c.disk.files != nil &&
		(c.disk.obsoleteBefore == 0 || c.disk.completeLayout != dm.opts.Topology.Load().LayoutVersion()) {
		count = uint64(c.standby.UnsavedCount())
	}
	if f := c.disk.files; f != nil && count == 0 {
		c.mu.Unlock()
		err := dm.flush(f)
		if c.mu.Lock(); c.disk.files == f {
			dm.handleError(c, err)
		}
	}
	if c.disk.files == nil && !c.disk.failedAt.IsZero() {
		return 1
	}
	return count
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
func (dm diskManager) appliedEpoch(c *localReplica) uint64 {
	epoch := dm.topologyEpoch()
	c.mu.Lock()
	switchedOver := c.disk.switchedOver
	c.mu.Unlock()
	if switchedOver && !dm.opts.Disk.ShardsDurable(dm.opts.Topology.Load().LayoutVersion()) {
		return 0
	}
	return epoch
}

// isInSync reports whether the replica is in sync and holds all of its primary's shards.
func isInSync(d *topology.Topology, c *localReplica) bool {
	return slices.Contains(d.InSyncReplicas(c.primary.Member), d.LocalMember())
}

// rewriteDue reports whether a replica's files should be rewritten, because they have grown too large or a retry after
// a disk error is due. The caller must hold replica.mu.
func (dm diskManager) rewriteDue(c *localReplica) bool {
	if f := c.disk.files; f != nil {
		return f.Bytes() > max(dm.opts.Disk.MinRewriteSize(), 2*c.disk.savedBytes, 2*c.standbyRef.Load().Used())
	}
	return !c.disk.failedAt.IsZero() && time.Since(c.disk.failedAt) > diskRetryDelay
}

// rewrite is like startRewrite, but first records whether the current files hold all shards, so that a switchover need
// not wait for the new files. It must be called from whenApplied.
func (dm diskManager) rewrite(c *localReplica, d *topology.Topology) {
	if c.disk.files != nil && isInSync(d, c) && c.standby.UnsavedCount() == 0 {
		c.disk.completeLayout = d.LayoutVersion()
	}
	dm.startRewrite(c)
}

// startRewrite starts writing a replica to new files. It must be called from whenApplied.
func (dm diskManager) startRewrite(c *localReplica) {
	var err error
	if c.disk.savedBytes = 0; c.disk.files == nil {
		c.disk.files, err = newFiles(replicaDir(dm.opts.Disk.Dir, c.primary.IncarnationID))
	} else {
		c.disk.obsoleteBefore, err = c.disk.files.Rotate()
	}
	dm.handleError(c, err)
	c.standby.MarkUnsaved()
	dm.appendFrame(c, c.standby.SagasFrame())
}

// saveChunk writes the next chunk of the shards that are missing from a replica's files, and returns false if there is
// none. It must be called from whenApplied.
func (dm diskManager) saveChunk(c *localReplica) bool {
	if c.disk.files == nil {
		c.standby.MarkUnsaved() // cancels the snapshot scan
		return false
	}
	frame, err := c.standby.Save()
	if dm.handleError(c, err); frame != nil {
		c.disk.savedBytes += int64(len(frame))
		dm.appendFrame(c, frame)
	}
	return frame != nil
}

// save writes the shards that are missing from a replica's files, and then deletes the obsolete files.
func (dm diskManager) save(c *localReplica, d *topology.Topology) {
	var prev diskState
	var pause time.Duration
	more, seen := true, uint64(0)
	step := func() {
		began := time.Now()
		switch more, pause = dm.saveChunk(c), 0; {
		case more && c.position != seen:
			seen, pause = c.position, savePauseFactor*time.Since(began)
		case !more && c.disk.files != nil:
			// Keep the old files until this node's shards are durable, because they may be the only copy of shards that
			// were switched over to this node.
			if dm.opts.Disk.ShardsDurable(dm.opts.Topology.Load().LayoutVersion()) {
				prev, c.disk.obsoleteBefore = c.disk, 0
			}
			if isInSync(d, c) {
				c.disk.completeLayout = d.LayoutVersion()
			}
		}
	}
	for more && dm.ctx.Err() == nil && c.whenApplied(step) {
		time.Sleep(pause)
	}
	if prev.obsoleteBefore != 0 && dm.opts.Disk.AwaitRecoveryPoint(dm.ctx) == nil {
		// On failure, they are deleted next time or with their directory.
		_ = prev.files.RemoveBefore(prev.obsoleteBefore)
	}
}

// removeObsolete deletes the directories of replicas that are no longer needed.
func (dm diskManager) removeObsolete() {
	trash := filepath.Join(dm.opts.Disk.Dir, "trash")
	for _, primary := range StoredReplicas(dm.opts.Disk.Dir) {
		dm.swapMu.Lock()
		d := dm.opts.Topology.Load()
		m := d.ByIncarnation(primary)
		awaited := m != nil && (m.DiskReplica == d.Self || replicates(d, m.Number))
		var err error
		if !awaited && d.LocalMember() != nil && dm.findLocal(primary) == nil &&
			dm.opts.Disk.ShardsDurable(d.LayoutVersion()) && dm.ctx.Err() == nil {
			// Deleting can be slow, so it is done outside the lock.
			err = os.Rename(replicaDir(dm.opts.Disk.Dir, primary), trash)
		}
		dm.swapMu.Unlock()
		if err = errors.Join(err, os.RemoveAll(trash)); err != nil {
			dm.opts.Logger.Warn("cannot remove obsolete replica files", "error", err)
		}
	}
}

// Sync waits until each local replica that the catalog lists as in sync has received its primary's log up to the
// recovery point, and syncs its files. complete is false if any of those replicas is not completely on disk.
func (mgr *Manager) Sync(ctx context.Context, at *catalog.RecoveryPoint) (all bool, err error) {
	all = true
	d := mgr.opts.Topology.Load()
	for _, c := range (diskManager{mgr}).countedReplicas(d) {
		c.mu.Lock()
		for c.position < at.PositionOf(c.primary.IncarnationID).Position {
			c.mu.Unlock()
			if c.disconnectedFor(0) || !sleep(ctx, time.Millisecond) {
				return false, errors.Join(errClosed, ctx.Err())
			}
			c.mu.Lock()
		}
		f := c.disk.files
		all = all && f != nil && c.disk.completeLayout == d.LayoutVersion()
		c.mu.Unlock()
		if f != nil {
			err = errors.Join(err, f.Sync())
		}
	}
	return all, err
}
