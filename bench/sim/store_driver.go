package sim

import (
	"context"
	"slices"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/persist"
)

// MachineFaults are the faults of worlds with the real catalog and disks.
type MachineFaults struct {
	// ClusterPowerLoss is the probability per faultTick that all machines lose power.
	ClusterPowerLoss float64
	// Disk, if not nil, makes stores sync and write checkpoints on unreliable disks.
	Disk *DiskFaults
}

// DiskFaults sets the fsync policy of the stores and the faults of their disks.
type DiskFaults struct {
	Policy persist.Policy
	// Full is the probability per storeTick that a disk becomes temporarily full.
	Full float64
	// Slow is the probability that a sync takes slowSync. Fail is the probability that a sync fails and its data never
	// reaches the disk.
	Slow, Fail float64
	// Power is the probability that a crash is a power loss. It is meant for use with persist.Always.
	Power float64
}

// StoreStats counts what happened to the stores.
type StoreStats struct {
	// Rounds counts completed checkpoint rounds, and Interrupted counts crashes during a round. Resumed counts
	// processes that started from checkpoints. PromotedCheckpoints counts promoted shards that were checkpointed.
	Rounds, Interrupted, Resumed, PromotedCheckpoints int
	// These fields count, in order: writes to a full disk, slow syncs, failed syncs, segments rewritten after a failed
	// sync, power losses, and torn log tails.
	DiskFull, SlowSyncs, FailedSyncs, Rewritten, PowerLosses, Torn int
	// Digests counts recovered shards that were compared with their digests. Flips counts bit flips that were reported
	// as corruption.
	Digests, Flips int
}

const (
	storeTick = 200
	// segmentBytes and minLogBytes are tiny, so that there are many segments and checkpoints.
	segmentBytes, minLogBytes = 1500, 600
	// checkpointCrashRate is the probability of a crash at each step of a checkpoint, as a fraction of Faults.Crash.
	checkpointCrashRate = 0.03
	// storeRecoveryLimit is how many milliseconds a store may keep rejecting writes after the last disk fault. A store
	// retries checkpoints after ten seconds.
	storeRecoveryLimit = 30e3
)

// storeDriver drives one persist.Store, standing in for the gateway and the store's background goroutines. In worlds
// without disk faults it is nil, and its lifecycle methods do nothing.
type storeDriver struct {
	jobs
	faults         *DiskFaults
	files          *faultyFS
	woken          bool
	maintaining    bool  // A maintain job is running or scheduled.
	due            bool  // A second has passed since the last periodic maintenance.
	saving         bool  // Checkpoints are being written.
	uncheckpointed []int // promoted shards that are not on disk yet
	lastHealthy    int64 // the later of the store's last healthy tick and the disk's last fault
}

// newStoreDriver returns the driver for a starting process and installs it in o. It returns nil in worlds without disk
// faults.
func newStoreDriver(p *process, o *persist.Options) *storeDriver {
	if p.w.opts.Faults.Disk == nil {
		return nil
	}
	d := &storeDriver{jobs: jobs{p: p}, faults: p.w.opts.Faults.Disk, lastHealthy: p.w.now}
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

// start begins recording digests and schedules the periodic work. It must be called after the store is opened.
func (d *storeDriver) start() {
	if d == nil {
		return
	}
	p := d.p
	if p.recoveryPoints != nil {
		p.recoveryPoints.Catalog, p.recoveryPoints.Poll = d, d.poll
	}
	if p.w.opts.Replicated {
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

// bootstrap makes the node's initial shards durable.
func (d *storeDriver) bootstrap() {
	if d != nil {
		_ = d.p.store.Sync() // This cannot fail, because faults are injected only inside jobs.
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

// Wake implements persist.Driver.
func (d *storeDriver) Wake() {
	if d.woken = true; !d.maintaining {
		d.maintaining = true
		d.p.after(0, d.job(d.maintain))
	}
}

// maintain does what the store's background goroutine does when it wakes.
func (d *storeDriver) maintain() {
	for d.woken && d.ctx.Err() == nil {
		due := d.due
		d.woken, d.due = false, false
		d.p.store.Maintain(due)
	}
	d.maintaining = false
}

// tick injects disk faults and starts checkpoints when they are due.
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
		w.fail("node %d still rejects writes long after its last disk fault: %+v", p.number, p.store.Stats())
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

// refusesWrites reports whether the store is rejecting writes.
func (d *storeDriver) refusesWrites() bool { return d != nil && d.p.store.Full() }

// checkpointAll writes checkpoints of all shards.
func (d *storeDriver) checkpointAll() {
	p := d.p
	var handles []*shard.Handle
	for i := range p.shards {
		handles = append(handles, d.handle(i))
	}
	p.w.trace("node %d starts checkpoints at %d", p.number, p.last())
	d.saving = true
	err := p.store.Checkpoint(d.ctx, handles, nil)
	p.w.trace("node %d finishes checkpoints at %d: %v", p.number, p.last(), err)
	if d.saving = false; err == nil {
		p.w.Stats.Rounds++
	}
}

// markUncheckpointed records that a shard has opened with data that is not in the log.
func (d *storeDriver) markUncheckpointed(index int) {
	if d != nil {
		d.uncheckpointed = append(d.uncheckpointed, index)
	}
}

// checkpointPromoted writes checkpoints of the shards in d.uncheckpointed.
func (d *storeDriver) checkpointPromoted() {
	var handles []*shard.Handle
	for _, i := range d.uncheckpointed {
		handles = append(handles, d.handle(i))
	}
	d.saving = true
	if persist.CheckpointPromoted(d.ctx, d.p.store, handles, nil) == nil {
		d.p.w.Stats.PromotedCheckpoints += len(handles)
		d.uncheckpointed = d.uncheckpointed[len(handles):]
	}
	d.saving = false
}

// step is called before a job modifies the disk. It lets time pass, during which the process may crash.
func (d *storeDriver) step() {
	if d.running == nil {
		return
	}
	p, w := d.p, d.p.w
	if d.saving && w.chance(checkpointCrashRate*w.opts.Faults.Crash) {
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

// crash applies the effects of a process crash to the disk and returns the end of the recoverable log. It fails the run
// if the log ends before the committed position.
func (d *storeDriver) crash(committed uint64) (end uint64) {
	if d == nil {
		return committed
	}
	n, w := d.p.node, d.p.w
	if d.saving {
		w.Stats.Interrupted++
	}
	if w.chance(d.faults.Power) {
		w.trace("node %d loses power", n.number)
		w.Stats.PowerLosses++
		n.disk = d.powerLossImage()
	}
	return d.verifyImage(n.disk.AfterProcessExit(), committed, "after its crash")
}
