package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/pace"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/notice"
	"github.com/troupedb/troupe/gateway/backup/snapshot/dump"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// saveJob is a save in progress.
type saveJob struct {
	began  time.Time
	cancel context.CancelCauseFunc
	done   chan struct{}
}

// Begin starts a save and returns immediately. It returns false if a save is already in progress. Otherwise done is
// called, on any goroutine, when the save ends.
func (sv *Saver) Begin(done func(error)) bool {
	sv.saveMu.Lock()
	defer sv.saveMu.Unlock()
	if sv.running != nil {
		return false
	}
	ctx, cancel := context.WithCancelCause(sv.ctx)
	job := &saveJob{began: time.Now(), cancel: cancel, done: make(chan struct{})}
	sv.running = job
	sv.keysWritten.Store(0)
	sv.wg.Go(func() {
		saved, err := sv.save(ctx)
		sv.finishSave(ctx, job, saved, err)
		cancel(nil)
		done(err)
	})
	return true
}

// finishSave records the result of a save. It publishes the result to the other nodes, unless the save was cancelled or
// failed with an UnavailableError.
func (sv *Saver) finishSave(ctx context.Context, job *saveJob, saved config.SaveRecord, err error) {
	last, reason := sv.settings.Load().Last, ""
	last.Failed = err != nil
	if err == nil {
		last = saved
	} else {
		reason = err.Error()
	}
	switch {
	case ctx.Err() != nil: // the save was cancelled
	case errors.As(err, new(UnavailableError)):
		// Do not publish this failure, because it would also block writes to the available shards.
	default:
		sv.publish(ctx, config.LastSave, last.String())
	}
	sv.saveMu.Lock()
	defer sv.saveMu.Unlock()
	if err != nil && ctx.Err() == nil && reason != sv.lastError {
		sv.opts.Logger.Error("snapshot save failed", "file", sv.Path(), "error", err)
	}
	sv.running, sv.lastAttempt, sv.lastError = nil, sv.node.Clock.Now(), reason
	if err == nil {
		sv.lastDuration = time.Since(job.began)
		sv.saveCount, sv.saveFailures = sv.saveCount+1, 0
	} else if ctx.Err() == nil {
		sv.saveFailures++
	}
	close(job.done)
}

// SaveAndWait starts a new save and waits for it to finish. If ctx is cancelled, so is the save in progress, even if
// another caller started it.
func (sv *Saver) SaveAndWait(ctx context.Context) error {
	defer context.AfterFunc(ctx, sv.stopSaving)()
	ended := make(chan error, 1)
	// The running save may miss recent changes, so wait for it and retry.
	for !sv.Begin(func(err error) { ended <- err }) {
		running := sv.runningSave()
		if running == nil {
			continue
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-running.done:
		}
	}
	return <-ended
}

// runningSave returns the save in progress, or nil.
func (sv *Saver) runningSave() *saveJob {
	sv.saveMu.Lock()
	defer sv.saveMu.Unlock()
	return sv.running
}

var errSuperseded = errors.New("the save was interrupted by FLUSHALL or a shutdown")

// stopSaving cancels the running save, if any, and waits for it to finish.
func (sv *Saver) stopSaving() {
	if job := sv.runningSave(); job != nil {
		job.cancel(errSuperseded)
		<-job.done
	}
}

// save takes a snapshot of the cluster and writes it to the file.
func (sv *Saver) save(ctx context.Context) (saved config.SaveRecord, err error) {
	if n := sv.unavailableShards(); n > 0 {
		return saved, UnavailableError{Cause: fmt.Errorf("%s unavailable", notice.CountIs(int64(n), "shard"))}
	}
	snap, err := sv.opts.Snapshots.Take(ctx)
	if err != nil {
		return saved, err
	}
	defer snap.Close()
	saved = config.SaveRecord{
		At: snap.Time.Unix(), Changes: snap.Changes + snap.LibrariesVersion, Sequence: sv.sequence(snap),
	}
	pacer, chunkStart := pace.Pacer{Factor: savePauseFactor}, time.Now()
	_, err = sv.write(ctx, snap, saved.Sequence, func(keys int) {
		sv.keysWritten.Store(int64(keys))
		pacer.Pause(chunkStart, sv.opts.CommandCount())
		chunkStart = time.Now()
	})
	return saved, err
}

// savePauseFactor is how long a save pauses while clients are being served, as a multiple of the time that it works.
const savePauseFactor = 3

// sequence returns the sequence number that orders snap among the cluster's snapshots.
func (sv *Saver) sequence(snap *Snapshot) int64 {
	return max(snap.Time.UnixMilli(), sv.settings.Load().Last.Sequence+1)
}

// write saves a snapshot and returns the number of keys written. A partial snapshot supersedes no other snapshot, so it
// never replaces a file that contains data.
func (sv *Saver) write(ctx context.Context, snap *Snapshot, sequence int64, progress func(int)) (keys int, err error) {
	if sv.file == nil {
		return 0, errNoDirectory
	}
	sv.writeMu.Lock()
	defer sv.writeMu.Unlock()
	current := sv.lineage()
	if snap.covers != nil {
		current = dump.Lineage{{Run: runName(sv.runID, sequence)}}
	}
	recorded := slices.Clone(current)
	recorded[len(recorded)-1].Sequence = sequence
	prevPath := sv.file.Path()
	preserved, err := sv.file.Write(ctx, current, func(out io.Writer) (err error) {
		keys, err = snap.WriteRDB(ctx, out, WriteOptions{Lineage: recorded, Progress: progress})
		return err
	})
	if path := sv.file.Path(); preserved != "" && path != prevPath {
		sv.opts.Notices.Printf("%s was not overwritten, because it holds data that this cluster does not have. "+
			"The keys are in %s.",
			preserved, filepath.Base(path))
	}
	return keys, err
}

// Path returns the path of the RDB file, or "" if none is configured.
func (sv *Saver) Path() string {
	if sv.file == nil {
		return ""
	}
	return sv.file.Path()
}

// Status returns the state of this node's saves, and the time of the last save by any node.
func (sv *Saver) Status() SaveStatus {
	last := sv.settings.Load().Last
	st := SaveStatus{
		Changes: last.Changes, Failed: last.Failed, Loaded: sv.loadedKeys, Expired: sv.expiredKeys,
		Done: sv.keysWritten.Load(),
		Log:  sv.opts.Storage.Status(),
	}
	if files := sv.unloaded.Load(); files != nil {
		for _, f := range *files {
			file := stats.SnapshotFile{Path: f.Path, Modified: f.Modified.UnixMilli(), Newer: f.Newer}
			if f.Slots != nil {
				file.Partial, file.Slots, file.SlotCount = true, f.Slots.String(), f.Slots.Len()
			}
			st.Unloaded = append(st.Unloaded, file)
		}
	}
	if r := sv.loadProgress.Load(); r != nil {
		st.Loading = *r
	}
	if last.At != 0 {
		st.Last = time.Unix(last.At, 0)
	}
	sv.saveMu.Lock()
	defer sv.saveMu.Unlock()
	st.Took, st.Count, st.Failures = sv.lastDuration, sv.saveCount, sv.saveFailures
	if sv.running != nil {
		st.Began = sv.running.began
	}
	return st
}

// StartCheckpoint starts compacting the node's on-disk log, for BGREWRITEAOF. It returns false if a checkpoint is
// already in progress.
func (sv *Saver) StartCheckpoint() bool {
	return sv.opts.Storage.StartCheckpoint(sv.node.Shards.List(), sv.opts.CommandCount)
}

// saveRetryDelay is how long save points are suspended after a failed save.
const saveRetryDelay = 5 * time.Second

// Tick is called about once a second. It checks the files and the save points in the background, because both checks
// can block.
func (sv *Saver) Tick(now time.Time) {
	if sv.file == nil || !sv.ticking.CompareAndSwap(false, true) {
		return
	}
	sv.wg.Go(func() {
		defer sv.ticking.Store(false)
		sv.CheckFiles()
		if sv.saveDue(now) {
			sv.Begin(func(error) {})
		}
	})
}

// saveDue reports whether a save point requires this node to save. The lowest-numbered node that is up is responsible
// for save points.
func (sv *Saver) saveDue(now time.Time) bool {
	settings, topo := sv.settings.Load(), sv.node.Topology.Load()
	lowerNumbered := func(m topology.Member) bool { return m.AcceptsShards() && m.Number < topo.Self }
	if sv.node.Lease.Fenced() || sv.unavailableShards() > 0 || slices.ContainsFunc(topo.Members, lowerNumbered) {
		return false
	}
	sv.saveMu.Lock()
	blocked := sv.running != nil || sv.lastError != "" && now.Sub(sv.lastAttempt) < saveRetryDelay
	sv.saveMu.Unlock()
	since := sv.opts.Started
	if settings.Last.At != 0 {
		since = time.Unix(settings.Last.At, 0)
	}
	minChanges := uint64(math.MaxUint64)
	for _, p := range settings.Points {
		if now.Sub(since) > time.Duration(p.Seconds)*time.Second {
			minChanges = min(minChanges, uint64(max(p.Changes, 1)))
		}
	}
	if blocked || minChanges == math.MaxUint64 {
		return false
	}
	changes := sv.localChanges() + sv.peerChanges() + sv.node.Scripts.Functions().Version
	return changesSince(changes, settings.Last.Changes) >= minChanges
}

// changesSince returns the number of changes since a save, given the current change counter and its value at that save.
// The counter restarts from zero when shards are loaded from disk.
func changesSince(current, saved uint64) uint64 {
	if current < saved {
		return current
	}
	return current - saved
}

// publishTimeout is how long publish waits for the catalog.
const publishTimeout = 5 * time.Second

// publish stores save-related settings, given as name-value pairs, in the catalog and on this node.
func (sv *Saver) publish(ctx context.Context, pairs ...string) {
	sv.publishTo(ctx, sv.node.Membership.Cluster(), pairs...)
}

// settingsCatalog is the part of control.Cluster that a node can already use before it has opened its shards.
type settingsCatalog interface {
	SetSettings(ctx context.Context, pairs ...string) error
}

// publishTo is like publish, for the given catalog. catalog is nil while the node is joining.
func (sv *Saver) publishTo(ctx context.Context, catalog settingsCatalog, pairs ...string) {
	if catalog != nil {
		ctx, cancel := context.WithTimeout(ctx, publishTimeout)
		defer cancel()
		if err := catalog.SetSettings(ctx, pairs...); err != nil {
			sv.opts.Logger.Warn("cannot publish save status to the cluster", "file", sv.Path(), "error", err)
		}
	}
	if err := sv.node.Settings.Adopt(pairs); err != nil { // other nodes apply them from the catalog
		sv.opts.Logger.Error("cannot apply save status", "error", err)
	}
}
