package archiver

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/troupedb/troupe/gateway/backup/archiver/rounds"
	"github.com/troupedb/troupe/shard/storage/archive"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

const (
	clockInterval = 15 * time.Second
	// auditInterval is how often the leader checks that the objects of the newest point exist.
	auditInterval = 3 * time.Minute
	// readBackInterval is how often it reads them all, and readBackRetryDelay how soon it tries again.
	readBackInterval, readBackRetryDelay = 24 * time.Hour, time.Hour
	// A directory is measured more often than a bucket, because it can fill up and its requests have no price.
	directoryMeasureInterval, bucketMeasureInterval = 10 * time.Second, time.Minute
	// Growth is averaged over up to maxGrowthPeriod, which is long against the hourly deletion of old objects. It is
	// unknown before minGrowthPeriod.
	minGrowthPeriod, maxGrowthPeriod = 2 * time.Hour, 24 * time.Hour
)

// upkeep holds the state of the leader's periodic tasks, which read the voters' clocks and audit and measure the
// archive.
type upkeep struct {
	archiveID                                       uint64
	readingClocks, auditing, readingBack, measuring task
	auditor                                         *archive.Auditor // used by the goroutine of auditing
	gauge                                           *gauge           // used by the goroutine of measuring
}

// task is work that is repeated, and of which at most one run is in progress.
type task struct {
	running bool
	due     time.Duration // by Clock.Elapsed
}

// startUpkeep starts the tasks that are due.
func (d *driver) startUpkeep(v rounds.View) {
	t := d.term
	d.repeat(v, &t.readingClocks, clockInterval, func() func() {
		d.readClocks(t.ctx, d.cluster)
		return func() {}
	})
	id, m := t.leader.Owned(v)
	if m == nil {
		return
	}
	if id != t.archiveID {
		t.archiveID, t.auditing.due = id, 0
		t.auditor = t.archive.WithRetries().NewAuditor()
		t.gauge = &gauge{archive: t.archive, meter: t.archive.NewMeter()}
	}
	d.startMeasuring(v)
	d.startAudits(v, m)
}

func (d *driver) startAudits(v rounds.View, m *archive.Manifest) {
	t, auditor, id := d.term, d.term.auditor, d.term.archiveID
	audit := func(check func(context.Context, *archive.Manifest) ([]archive.Defect, error), onSuccess func()) func() {
		defects, err := check(t.ctx, m)
		if len(defects) > 0 && verify(t.ctx, t.archive, id) != nil { // The archive may only be unmounted.
			return func() {}
		}
		if err != nil && t.ctx.Err() == nil {
			d.opts.Logger.Warn("cannot check the backup archive for damage; retrying", "url", t.url, "error", err)
		}
		return func() {
			t.leader.Audited(defects)
			if err == nil {
				onSuccess()
			}
		}
	}
	d.repeat(v, &t.auditing, auditInterval, func() func() { return audit(auditor.Check, func() {}) })
	if m.Time.Sub(m.ReadBack) >= readBackInterval {
		d.repeat(v, &t.readingBack, readBackRetryDelay, func() func() {
			return audit(t.archive.WithRetries().ReadBack, func() { t.leader.ReadBack(m.Time) })
		})
	}
}

func (d *driver) startMeasuring(v rounds.View) {
	t, g, interval := d.term, d.term.gauge, bucketMeasureInterval
	if filepath.IsAbs(t.url) {
		interval = directoryMeasureInterval
	}
	d.repeat(v, &t.measuring, interval, func() func() {
		usage, err := g.measure(t.ctx, v.Elapsed)
		return func() {
			if err == nil { // The rounds report a store that fails.
				t.leader.Measured(usage)
			}
		}
	})
}

// repeat runs work on another goroutine if the task is due, and then the function that work returns on the actor.
func (d *driver) repeat(v rounds.View, task *task, interval time.Duration, work func() (deliver func())) {
	if task.running || v.Elapsed < task.due {
		return
	}
	task.running, task.due = true, v.Elapsed+interval
	d.start(func() func(rounds.View) rounds.Action {
		deliver := work()
		return func(rounds.View) rounds.Action {
			task.running = false
			deliver()
			return nil
		}
	})
}

// gauge measures the size and the growth of an archive.
type gauge struct {
	archive *archive.Archive
	meter   *archive.Meter
	samples []sample // one for each hour of maxGrowthPeriod, oldest first
}

type sample struct {
	at    time.Duration
	bytes int64
}

func (g *gauge) measure(ctx context.Context, now time.Duration) (rounds.Usage, error) {
	size, sizeErr := g.meter.Size(ctx)
	free, freeErr := g.archive.Available(ctx)
	if err := errors.Join(sizeErr, freeErr); err != nil {
		return rounds.Usage{}, err
	}
	usage := rounds.Usage{Bytes: size, DailyGrowth: g.growth(sample{now, size})}
	if free != vfs.Unlimited {
		usage.Capacity = size + free
	}
	return usage, nil
}

// growth adds a measurement, and returns the value of Usage.DailyGrowth. It disregards the first hour, which may have
// had the first base backups.
func (g *gauge) growth(s sample) int64 {
	if len(g.samples) == 0 || s.at-g.samples[len(g.samples)-1].at >= time.Hour {
		g.samples = append(g.samples[max(0, len(g.samples)-int(maxGrowthPeriod/time.Hour)-1):], s)
	}
	first, last := g.samples[min(1, len(g.samples)-1)], g.samples[len(g.samples)-1]
	if last.at-first.at < minGrowthPeriod {
		return 0
	}
	return int64(max(float64(last.bytes-first.bytes)*24/(last.at-first.at).Hours(), 0))
}
