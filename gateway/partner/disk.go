package partner

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/shard/persist"
	"github.com/troupedb/troupe/shard/standby"
)

// Disk tells how a node keeps its copies on its disk.
type Disk struct {
	Dir string // "": they are in memory only, and the rest is not needed
	// Policy tells when they are made durable.
	Policy func() persist.Policy
	// Least returns from how many bytes on the files of a copy are written anew, if that is also twice what it takes in memory.
	Least func() int64
	// Secured tells whether all shards that the node has in this layout are among its own data on the disk.
	Secured func(layout uint64) bool
	// Outlast is that of marks.Node.
	Outlast func(context.Context) error
}

const (
	// keepEvery is how often the files are looked after, syncEvery how often they are made durable.
	keepEvery = 100 * time.Millisecond
	syncEvery = time.Second
	// diskAgain is after what time a disk is tried again that has failed.
	diskAgain = 10 * time.Second
	// saveRest is how long the pause is after a piece of a shard was saved while the owner changes something, as a multiple of the
	// time that the piece has taken.
	saveRest = 3
)

// stored is the part of a copy that is on the disk. The copy's mutex guards it.
type stored struct {
	files  *files    // nil: there are none
	failed time.Time // when the disk has failed, zero: it has not
	whole  uint64    // the last layout in which the files were seen to have all shards of the owner
	saved  int64     // bytes of shards that were saved since the files began anew
	needed int       // the files before this one can go once all shards are saved; 0: there are none
	handed bool      // shards were handed over to this node from it
}

// keeper looks after the files of a node's copies.
type keeper struct{ *Partners }

// open gives a copy its files when its first link begins. recall: it goes on with what they have. The copy's goroutine calls it.
func (k keeper) open(c *localReplica, recall bool) {
	c.mu.Lock()
	done := k.o.Disk.Dir == "" || c.disk != stored{}
	c.mu.Unlock()
	path := replicaDir(k.o.Disk.Dir, c.of.IncarnationID)
	if done {
		return
	}
	if _, promoted := promotedAt(path); promoted { // the link is late, and these files may still be needed
		return
	}
	var f *files
	var l *standby.Loader
	var err error
	if recall {
		if f, l, err = loadFiles(path, 0); err != nil {
			k.o.Logger.Warn("a copy on the disk cannot be read: its owner fills it anew", "error", err)
		}
	}
	if f == nil {
		f, err = newFiles(path)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.disk.files = f; l != nil {
		c.standby.Close()
		c.keep(l.Finish(k.former, false))
		c.had, c.position = l.Position(), l.Position()
	}
	k.check(c, err)
}

// write writes frames as they have come. anew: with one of them the copy forgets what it had. The caller holds the copy's mutex.
func (k keeper) write(c *localReplica, frames []byte, anew bool) {
	f := c.disk.files
	if f == nil || len(frames) == 0 {
		return
	}
	if anew && c.had > 0 {
		c.disk.needed, _ = f.Rotate() // Append has the error too
		c.disk.whole = 0
	}
	err := f.Append(frames)
	if err == nil && k.o.Disk.Policy() == persist.Always {
		err = f.Sync()
	}
	k.check(c, err)
}

// add writes a frame that has not come by the copy's link. The caller holds the copy's mutex.
func (k keeper) add(c *localReplica, frame []byte) {
	if f := c.disk.files; f != nil {
		k.check(c, f.add(frame))
	}
}

// check removes a copy's files after an error, so that nobody takes them for complete. The caller holds the copy's mutex.
func (k keeper) check(c *localReplica, err error) {
	if err == nil {
		return
	}
	_ = c.disk.files.close() // it has the same error
	c.disk = stored{failed: time.Now()}
	k.o.Logger.Error("the copy of another node's shards is in memory only, until the disk takes it again", "member", c.of.Member,
		"error", errors.Join(err, os.RemoveAll(replicaDir(k.o.Disk.Dir, c.of.IncarnationID))))
}

// run looks after the files until the node stops.
func (k keeper) run() {
	for synced := time.Now(); sleep(k.ctx, keepEvery); {
		d := k.o.Topology.Load()
		k.saveLent(d)
		for _, c := range k.counted(d) {
			c.mu.Lock()
			due, was := k.due(c), c.disk
			c.mu.Unlock()
			if due {
				c.with(func() { k.rewrite(c, d) })
			}
			if due || was.needed != 0 || was.files != nil && was.whole != d.LayoutVersion() && whole(d, c) {
				k.save(c, d)
			}
		}
		if time.Since(synced) >= syncEvery {
			if synced = time.Now(); k.o.Disk.Policy() != persist.Never {
				_, _ = k.Sync(k.ctx, &catalog.RecoveryPoint{}) // the next write tells of an error
			}
			k.sweep()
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
func (k keeper) counted(d *directory.Topology) (all []*localReplica) {
	for i := range d.Members {
		if m, me := &d.Members[i], d.LocalMember(); me != nil && m.HasInSyncReplica(me) {
			if c := k.copyOf(m.IncarnationID); c != nil {
				all = append(all, c)
			}
		}
	}
	return all
}

// saveLent saves the copies of processes that are to give shards back to this node. They wait until these are in the files.
func (k keeper) saveLent(d *directory.Topology) {
	for i := range d.Members {
		m := &d.Members[i]
		lent := func(a directory.Assignment) bool {
			return a.Primary == m.Number && a.PreferredPrimary != 0 && a.PreferredPrimary == d.Self
		}
		if c := k.copyOf(m.IncarnationID); c != nil && slices.ContainsFunc(d.Assignments, lent) {
			c.with(func() {
				if c.disk.files == nil && k.due(c) {
					k.renew(c)
				}
			})
			k.save(c, d)
		}
	}
}

// unsaved returns how many shards of a copy its files lack: 0 if the node has no disk, at least 1 while that has failed. If they lack none it
// makes them durable. The copy's goroutine calls it.
func (k keeper) unsaved(c *localReplica) (count uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.disk.files != nil && (c.disk.needed == 0 || c.disk.whole != k.o.Topology.Load().LayoutVersion()) { // else the older files have them
		count = uint64(c.standby.UnsavedCount())
	}
	if f := c.disk.files; f != nil && count == 0 {
		c.mu.Unlock()
		err := k.flush(f)
		if c.mu.Lock(); c.disk.files == f {
			k.check(c, err)
		}
	}
	if c.disk.files == nil && !c.disk.failed.IsZero() {
		return 1
	}
	return count
}

// flush makes the files of a copy durable, unless it has none or nothing is to be.
func (k keeper) flush(f *files) error {
	if f == nil || k.o.Disk.Policy() == persist.Never {
		return nil
	}
	return f.Sync()
}

// settled returns the epoch of the last directory that the node has followed. It is 0 while only the files of a copy may have shards that were handed
// over from it. The copy's goroutine calls it.
func (k keeper) settled(c *localReplica) uint64 {
	epoch := k.followedEpoch()
	c.mu.Lock()
	handed := c.disk.handed
	c.mu.Unlock()
	if handed && !k.o.Disk.Secured(k.o.Topology.Load().LayoutVersion()) {
		return 0
	}
	return epoch
}

// whole tells whether a copy has all shards of its owner.
func whole(d *directory.Topology, c *localReplica) bool {
	return slices.Contains(d.InSyncReplicas(c.of.Member), d.LocalMember())
}

// due tells whether the files of a copy have become long, or have failed. The caller holds the copy's mutex.
func (k keeper) due(c *localReplica) bool {
	if f := c.disk.files; f != nil {
		return f.Bytes() > max(k.o.Disk.Least(), 2*c.disk.saved, 2*c.weighed.Load().Used())
	}
	return !c.disk.failed.IsZero() && time.Since(c.disk.failed) > diskAgain
}

// rewrite is renew, and notes first if the files have all shards: then no exchange waits for the new ones. Call it in copied.with.
func (k keeper) rewrite(c *localReplica, d *directory.Topology) {
	if c.disk.files != nil && whole(d, c) && c.standby.UnsavedCount() == 0 {
		c.disk.whole = d.LayoutVersion()
	}
	k.renew(c)
}

// renew begins to write a copy anew. Call it in copied.with.
func (k keeper) renew(c *localReplica) {
	var err error
	if c.disk.saved = 0; c.disk.files == nil {
		c.disk.files, err = newFiles(replicaDir(k.o.Disk.Dir, c.of.IncarnationID))
	} else {
		c.disk.needed, err = c.disk.files.Rotate()
	}
	k.check(c, err)
	c.standby.MarkUnsaved()
	k.add(c, c.standby.SagasFrame())
}

// piece writes the next piece of the shards that a copy's files lack; false: there is none. Call it in copied.with.
func (k keeper) piece(c *localReplica) bool {
	if c.disk.files == nil {
		c.standby.MarkUnsaved() // which ends the walk
		return false
	}
	frame, err := c.standby.Save()
	if k.check(c, err); frame != nil {
		c.disk.saved += int64(len(frame))
		k.add(c, frame)
	}
	return frame != nil
}

// save writes the shards of a copy that its files lack, and then removes the files that are not needed any more.
func (k keeper) save(c *localReplica, d *directory.Topology) {
	var was stored
	var rest time.Duration
	more, seen := true, uint64(0)
	step := func() {
		began := time.Now()
		switch more, rest = k.piece(c), 0; {
		case more && c.position != seen:
			seen, rest = c.position, saveRest*time.Since(began)
		case !more && c.disk.files != nil:
			if k.o.Disk.Secured(k.o.Topology.Load().LayoutVersion()) { // else only the old files may have shards that were handed over to this node
				was, c.disk.needed = c.disk, 0
			}
			if whole(d, c) {
				c.disk.whole = d.LayoutVersion()
			}
		}
	}
	for more && k.ctx.Err() == nil && c.with(step) {
		time.Sleep(rest)
	}
	if was.needed != 0 && k.o.Disk.Outlast(k.ctx) == nil {
		_ = was.files.RemoveBefore(was.needed) // else they go the next time, or with their folder
	}
}

// sweep removes the folders of copies that nobody will need.
func (k keeper) sweep() {
	trash := filepath.Join(k.o.Disk.Dir, "trash")
	for _, of := range Stored(k.o.Disk.Dir) {
		k.swap.Lock()
		d := k.o.Topology.Load()
		m := d.ByIncarnation(of)
		awaited := m != nil && (m.DiskReplica == d.Self || mutual(d, m.Number))
		var err error
		if !awaited && d.LocalMember() != nil && k.copyOf(of) == nil && k.o.Disk.Secured(d.LayoutVersion()) && k.ctx.Err() == nil {
			err = os.Rename(replicaDir(k.o.Disk.Dir, of), trash) // to remove it may take long
		}
		k.swap.Unlock()
		if err = errors.Join(err, os.RemoveAll(trash)); err != nil {
			k.o.Logger.Warn("a copy that is not needed any more stays on the disk", "error", err)
		}
	}
}

// Sync makes the copies durable that the catalog counts, once they have their logs up to a mark. all is false if one is not
// on the disk whole.
func (p *Partners) Sync(ctx context.Context, at *catalog.RecoveryPoint) (all bool, err error) {
	all = true
	d := p.o.Topology.Load()
	for _, c := range (keeper{p}).counted(d) {
		c.mu.Lock()
		for c.position < at.PositionOf(c.of.IncarnationID).Position {
			c.mu.Unlock()
			if c.endedFor(0) || !sleep(ctx, time.Millisecond) {
				return false, errors.Join(errClosed, ctx.Err())
			}
			c.mu.Lock()
		}
		f := c.disk.files
		all = all && f != nil && c.disk.whole == d.LayoutVersion()
		c.mu.Unlock()
		if f != nil {
			err = errors.Join(err, f.Sync())
		}
	}
	return all, err
}
