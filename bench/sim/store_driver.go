package sim

import (
	"context"
	"slices"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/persist"
)

// Machines are the faults of whole worlds with disks.
type MachineFaults struct {
	// Blackout is the probability in a faultTick that all machines lose their power.
	Blackout float64
	// Disk, if not nil, makes stores sync and make checkpoints, on disks that fail.
	Disk *DiskFaults
}

// DiskFaults tell how stores work, and what goes wrong with their disks.
type DiskFaults struct {
	Policy persist.Policy
	// Full is the probability in a driveTick that a disk has no room for a while.
	Full float64
	// Slow and Fail are those of a sync: it takes slowSync, or it fails and what it was to write never reaches the disk.
	Slow, Fail float64
	// Power is that of a crash, that the machine has lost its power. It is for persist.Always.
	Power float64
}

// Drives count what stores have met.
type StoreStats struct {
	// Rounds of checkpoints, crashes during one, processes that began with checkpoints, shards that were taken over and brought to the disk.
	Rounds, Interrupted, Resumed, PromotedCheckpoints int
	// Writes that found no room, syncs that were slow or failed, segments that were written anew after that, losses of power, and log ends that were torn.
	DiskFull, SlowSyncs, FailedSyncs, Rewritten, PowerLosses, Torn int
	// Shards that were read from a disk and compared with their digests, and flipped bits that were reported.
	Digests, Flips int
}

const (
	storeTick = 200
	// segmentBytes and leastLog are so small that there are many segments and checkpoints.
	segmentBytes, minLogBytes = 1500, 600
	// hastens is how often a process crashes at a step of its checkpoints, as a part of how often it does in a faultTick.
	checkpointCrashRate = 0.03
	// troubleLimit is how long a store may refuse writes after the last fault of its disk. It tries checkpoints again after ten seconds.
	storeRecoveryLimit = 30e3
)

// drive does for a process's store what gateway.storage and the store's goroutines do. Its methods may be called on nil, and do nothing then.
type storeDriver struct {
	jobs
	faults         *DiskFaults
	files          *faultyFS
	woken          bool
	maintaining    bool  // a job runs tend, or is about to
	due            bool  // a second has passed
	saving         bool  // checkpoints are being made
	uncheckpointed []int // shards that were taken over, and are not on the disk yet
	lastHealthy    int64 // when last the store took writes, or its disk had a fault
}

// newDrive returns the drive of a process that starts, and makes the options of its store use that.
func newStoreDriver(p *process, o *persist.Options) *storeDriver {
	if p.w.o.Faults.Disk == nil {
		return nil
	}
	d := &storeDriver{jobs: jobs{p: p}, faults: p.w.o.Faults.Disk, lastHealthy: p.w.now}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	d.files = newFaultyFS(d)
	o.FS, o.Driver, o.Policy, o.SegmentSize = d.files, d, d.faults.Policy, segmentBytes
	o.Outcomes = func() []changelog.Saga { return p.sagas.Outcomes() }
	if p.w.ledger != nil {
		o.AwaitRecoveryPoint = func(ctx context.Context) error { return p.recoveryPoints.AwaitNewPoint(ctx) }
	}
	if names, _ := p.node.disk.List(); slices.ContainsFunc(names, isCheckpoint) {
		p.w.Stats.Resumed++
	}
	return d
}

// start is called when the store is open.
func (d *storeDriver) start() {
	if d == nil {
		return
	}
	p := d.p
	if p.recoveryPoints != nil {
		p.recoveryPoints.Catalog, p.recoveryPoints.Poll = d, d.poll
	}
	if p.w.o.Replicated {
		p.node.digests = nil
	}
	p.node.digests.truncate(p.last())
	p.log.AddReader(func(r *changelog.Reader, _ []byte, end uint64) {
		if r.Commit(end); end == p.last() && !p.dead {
			p.node.digests.record(d)
		}
	})
	p.every(storeTick, d.tick)
	p.every(1000, func() {
		d.due = true
		d.Wake()
	})
}

// found makes durable that the node has its first shards.
func (d *storeDriver) bootstrap() {
	if d != nil {
		_ = d.p.store.Sync() // no disk fails outside a job
		d.p.release()
	}
}

// job returns a function that runs f as a job.
func (d *storeDriver) job(f func()) func() {
	if d == nil {
		return f
	}
	return func() { d.spawn(f) }
}

// Stir implements persist.Driver.
func (d *storeDriver) Wake() {
	if d.woken = true; !d.maintaining {
		d.maintaining = true
		d.p.after(0, d.job(d.maintain))
	}
}

// tend does what the store's goroutine does when it wakes.
func (d *storeDriver) maintain() {
	for d.woken && d.ctx.Err() == nil {
		due := d.due
		d.woken, d.due = false, false
		d.p.store.Maintain(due)
	}
	d.maintaining = false
}

// tick begins checkpoints when they are due, and faults.
func (d *storeDriver) tick() {
	p, w := d.p, d.p.w
	if w.chance(d.faults.Full) {
		d.files.fill(w.between(50, maxCut))
	}
	if d.refusesWrites() {
		p.store.RetryWrites()
		p.release()
	}
	if !d.refusesWrites() || !p.joined() {
		d.lastHealthy = w.now
	} else if w.now > max(d.lastHealthy, p.node.pausedUntil)+storeRecoveryLimit {
		w.fail("node %d refuses writes, and its disk has been well for long: %+v", p.number, p.store.Stats())
	}
	switch {
	case d.saving || !p.joined():
	case p.store.CheckpointDue(100, minLogBytes):
		d.spawn(d.checkpointAll)
	case len(d.uncheckpointed) > 0:
		d.spawn(d.checkpointPromoted)
	}
	if w.chance(auditRate) {
		d.audit()
	}
}

// troubled tells whether the store refuses writes.
func (d *storeDriver) refusesWrites() bool { return d != nil && d.p.store.Full() }

// round makes checkpoints of all shards.
func (d *storeDriver) checkpointAll() {
	p := d.p
	var all []*shard.Handle
	for i := range p.shards {
		all = append(all, d.handle(i))
	}
	p.w.trace("node %d begins checkpoints at %d", p.number, p.last())
	d.saving = true
	err := p.store.Checkpoint(d.ctx, all, nil)
	p.w.trace("node %d ends checkpoints at %d: %v", p.number, p.last(), err)
	if d.saving = false; err == nil {
		p.w.Stats.Rounds++
	}
}

// secure notes that a shard has opened with data that the log does not have.
func (d *storeDriver) markUncheckpointed(index int) {
	if d != nil {
		d.uncheckpointed = append(d.uncheckpointed, index)
	}
}

// secureSome makes checkpoints of these.
func (d *storeDriver) checkpointPromoted() {
	var some []*shard.Handle
	for _, i := range d.uncheckpointed {
		some = append(some, d.handle(i))
	}
	d.saving = true
	if persist.CheckpointPromoted(d.ctx, d.p.store, some, nil) == nil {
		d.p.w.Stats.PromotedCheckpoints += len(some)
		d.uncheckpointed = d.uncheckpointed[len(some):]
	}
	d.saving = false
}

// step is called before a job changes the disk. Time passes, in which the process may crash.
func (d *storeDriver) step() {
	if d.running == nil {
		return
	}
	p, w := d.p, d.p.w
	if d.saving && w.chance(checkpointCrashRate*w.o.Faults.Crash) {
		w.after(0, func() {
			if !p.dead && p.node.mayFail() {
				p.node.crash(w.between(50, maxDowntime))
			}
		})
	}
	if d.saving && w.chance(auditRate/10) {
		d.audit()
	}
	d.wait(w.delay())
}

// crash leaves on the disk what the end of the process does, and returns where its log ends. That must not be before safe.
func (d *storeDriver) crash(safe uint64) (end uint64) {
	if d == nil {
		return safe
	}
	n, w := d.p.node, d.p.w
	if d.saving {
		w.Stats.Interrupted++
	}
	if w.chance(d.faults.Power) {
		w.trace("node %d loses its power", n.number)
		w.Stats.PowerLosses++
		n.disk = d.powerLossImage()
	}
	return d.verifyImage(n.disk.AfterProcessExit(), safe, "after its crash")
}
