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

// Disk tells how a node keeps its copies on its disk.
type DiskOptions struct {
	Dir string // "": they are in memory only, and the rest is not needed
	// Policy tells when they are made durable.
	Policy func() persist.Policy
	// Least returns from how many bytes on the files of a copy are written anew, if that is also twice what it takes in memory.
	MinRewriteSize func() int64
	// Secured tells whether all shards that the node has in this layout are among its own data on the disk.
	ShardsDurable func(layout uint64) bool
	// Outlast is that of marks.Node.
	AwaitRecoveryPoint func(context.Context) error
}

const (
	// keepEvery is how often the files are looked after, syncEvery how often they are made durable.
	maintenanceInterval = 100 * time.Millisecond
	syncInterval        = time.Second
	// diskAgain is after what time a disk is tried again that has failed.
	diskRetryDelay = 10 * time.Second
	// saveRest is how long the pause is after a piece of a shard was saved while the owner changes something, as a multiple of the
	// time that the piece has taken.
	savePauseFactor = 3
)

// stored is the part of a copy that is on the disk. The copy's mutex guards it.
type diskState struct {
	files          *replicaFiles // nil: there are none
	failedAt       time.Time     // when the disk has failed, zero: it has not
	completeLayout uint64        // the last layout in which the files were seen to have all shards of the owner
	savedBytes     int64         // bytes of shards that were saved since the files began anew
	obsoleteBefore int           // the files before this one can go once all shards are saved; 0: there are none
	switchedOver   bool          // shards were handed over to this node from it
}

// keeper looks after the files of a node's copies.
type diskManager struct{ *Manager }

// open gives a copy its files when its first link begins. recall: it goes on with what they have. The copy's goroutine calls it.
func (dm diskManager) open(c *localReplica, reload bool) {
	c.mu.Lock()
	done := dm.opts.Disk.Dir == "" || c.disk != diskState{}
	c.mu.Unlock()
	path := replicaDir(dm.opts.Disk.Dir, c.primary.IncarnationID)
	if done {
		return
	}
	if _, promoted := promotedAt(path); promoted { // the link is late, and these files may still be needed
		return
	}
	var f *replicaFiles
	var l *standby.Loader
	var err error
	if reload {
		if f, l, err = loadFiles(path, 0); err != nil {
			dm.opts.Logger.Warn("a copy on the disk cannot be read: its owner fills it anew", "error", err)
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

// write writes frames as they have come. anew: with one of them the copy forgets what it had. The caller holds the copy's mutex.
func (dm diskManager) write(c *localReplica, frames []byte, reset bool) {
	f := c.disk.files
	if f == nil || len(frames) == 0 {
		return
	}
	if reset && c.resumePosition > 0 {
		c.disk.obsoleteBefore, _ = f.Rotate() // Append has the error too
		c.disk.completeLayout = 0
	}
	err := f.Append(frames)
	if err == nil && dm.opts.Disk.Policy() == persist.Always {
		err = f.Sync()
	}
	dm.handleError(c, err)
}

// add writes a frame that has not come by the copy's link. The caller holds the copy's mutex.
func (dm diskManager) appendFrame(c *localReplica, frame []byte) {
	if f := c.disk.files; f != nil {
		dm.handleError(c, f.appendFrame(frame))
	}
}

// check removes a copy's files after an error, so that nobody takes them for complete. The caller holds the copy's mutex.
func (dm diskManager) handleError(c *localReplica, err error) {
	if err == nil {
		return
	}
	_ = c.disk.files.close() // it has the same error
	c.disk = diskState{failedAt: time.Now()}
	dm.opts.Logger.Error("the copy of another node's shards is in memory only, until the disk takes it again", "member", c.primary.Member,
		"error", errors.Join(err, os.RemoveAll(replicaDir(dm.opts.Disk.Dir, c.primary.IncarnationID))))
}

// run looks after the files until the node stops.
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
			if due || prev.obsoleteBefore != 0 || prev.files != nil && prev.completeLayout != d.LayoutVersion() && isInSync(d, c) {
				dm.save(c, d)
			}
		}
		if time.Since(synced) >= syncInterval {
			if synced = time.Now(); dm.opts.Disk.Policy() != persist.Never {
				_, _ = dm.Sync(dm.ctx, &catalog.RecoveryPoint{}) // the next write tells of an error
			}
			dm.removeObsolete()
		}
	}
}

// sleep waits for a time; false: ctx has ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// counted returns the copies that the catalog counts.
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

// saveLent saves the copies of processes that are to give shards back to this node. They wait until these are in the files.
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

// unsaved returns how many shards of a copy its files lack: 0 if the node has no disk, at least 1 while that has failed. If they lack none it
// makes them durable. The copy's goroutine calls it.
func (dm diskManager) unsavedShards(c *localReplica) (count uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.disk.files != nil && (c.disk.obsoleteBefore == 0 || c.disk.completeLayout != dm.opts.Topology.Load().LayoutVersion()) { // else the older files have them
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

// flush makes the files of a copy durable, unless it has none or nothing is to be.
func (dm diskManager) flush(f *replicaFiles) error {
	if f == nil || dm.opts.Disk.Policy() == persist.Never {
		return nil
	}
	return f.Sync()
}

// settled returns the epoch of the last directory that the node has followed. It is 0 while only the files of a copy may have shards that were handed
// over from it. The copy's goroutine calls it.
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

// whole tells whether a copy has all shards of its owner.
func isInSync(d *topology.Topology, c *localReplica) bool {
	return slices.Contains(d.InSyncReplicas(c.primary.Member), d.LocalMember())
}

// due tells whether the files of a copy have become long, or have failed. The caller holds the copy's mutex.
func (dm diskManager) rewriteDue(c *localReplica) bool {
	if f := c.disk.files; f != nil {
		return f.Bytes() > max(dm.opts.Disk.MinRewriteSize(), 2*c.disk.savedBytes, 2*c.standbyRef.Load().Used())
	}
	return !c.disk.failedAt.IsZero() && time.Since(c.disk.failedAt) > diskRetryDelay
}

// rewrite is renew, and notes first if the files have all shards: then no exchange waits for the new ones. Call it in copied.with.
func (dm diskManager) rewrite(c *localReplica, d *topology.Topology) {
	if c.disk.files != nil && isInSync(d, c) && c.standby.UnsavedCount() == 0 {
		c.disk.completeLayout = d.LayoutVersion()
	}
	dm.startRewrite(c)
}

// renew begins to write a copy anew. Call it in copied.with.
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

// piece writes the next piece of the shards that a copy's files lack; false: there is none. Call it in copied.with.
func (dm diskManager) saveChunk(c *localReplica) bool {
	if c.disk.files == nil {
		c.standby.MarkUnsaved() // which ends the walk
		return false
	}
	frame, err := c.standby.Save()
	if dm.handleError(c, err); frame != nil {
		c.disk.savedBytes += int64(len(frame))
		dm.appendFrame(c, frame)
	}
	return frame != nil
}

// save writes the shards of a copy that its files lack, and then removes the files that are not needed any more.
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
			if dm.opts.Disk.ShardsDurable(dm.opts.Topology.Load().LayoutVersion()) { // else only the old files may have shards that were handed over to this node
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
		_ = prev.files.RemoveBefore(prev.obsoleteBefore) // else they go the next time, or with their folder
	}
}

// sweep removes the folders of copies that nobody will need.
func (dm diskManager) removeObsolete() {
	trash := filepath.Join(dm.opts.Disk.Dir, "trash")
	for _, primary := range StoredReplicas(dm.opts.Disk.Dir) {
		dm.swapMu.Lock()
		d := dm.opts.Topology.Load()
		m := d.ByIncarnation(primary)
		awaited := m != nil && (m.DiskReplica == d.Self || replicates(d, m.Number))
		var err error
		if !awaited && d.LocalMember() != nil && dm.findLocal(primary) == nil && dm.opts.Disk.ShardsDurable(d.LayoutVersion()) && dm.ctx.Err() == nil {
			err = os.Rename(replicaDir(dm.opts.Disk.Dir, primary), trash) // to remove it may take long
		}
		dm.swapMu.Unlock()
		if err = errors.Join(err, os.RemoveAll(trash)); err != nil {
			dm.opts.Logger.Warn("a copy that is not needed any more stays on the disk", "error", err)
		}
	}
}

// Sync makes the copies durable that the catalog counts, once they have their logs up to a mark. all is false if one is not
// on the disk whole.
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
