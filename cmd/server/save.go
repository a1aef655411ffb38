package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/config"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/snapshot"
	"github.com/troupedb/troupe/gateway/snapshot/dump"
	"github.com/troupedb/troupe/gateway/stats"
)

// saveJob is a save in progress.
type saveJob struct {
	began  time.Time
	cancel context.CancelCauseFunc
	done   chan struct{}
}

// Begin implements session.Saves.
func (rm *rdbManager) Begin(done func(error)) bool {
	rm.saveMu.Lock()
	defer rm.saveMu.Unlock()
	if rm.running != nil {
		return false
	}
	ctx, cancel := context.WithCancelCause(rm.ctx)
	s := &saveJob{began: time.Now(), cancel: cancel, done: make(chan struct{})}
	rm.running = s
	rm.keysWritten.Store(0)
	rm.wg.Go(func() {
		saved, err := rm.save(ctx)
		rm.finishSave(ctx, s, saved, err)
		cancel(nil)
		done(err)
	})
	return true
}

// finishSave records the result of a save and publishes it to the other nodes.
func (rm *rdbManager) finishSave(ctx context.Context, s *saveJob, saved config.SaveRecord, err error) {
	last, reason := rm.settings.Load().Last, ""
	if last.Failed = err != nil; err == nil {
		last = saved
	} else {
		reason = err.Error()
	}
	switch {
	case ctx.Err() != nil: // the save was cancelled
	case errors.As(err, new(snapshot.UnavailableError)): // unavailable shards must not block writes to the other shards
	default:
		rm.publish(ctx, config.LastSave, last.String())
	}
	rm.saveMu.Lock()
	defer rm.saveMu.Unlock()
	if err != nil && ctx.Err() == nil && reason != rm.lastError {
		rm.g.log.Error("snapshot save failed", "file", rm.Path(), "error", err)
	}
	if rm.running, rm.lastAttempt, rm.lastError = nil, time.Now(), reason; err == nil {
		rm.lastDuration = time.Since(s.began)
		rm.saveCount++
	}
	close(s.done)
}

// saveAndWait starts a new save and waits for it to finish.
func (rm *rdbManager) saveAndWait(ctx context.Context) error {
	defer context.AfterFunc(ctx, rm.stopSaving)()
	ended := make(chan error, 1)
	// The running save may miss recent changes, so wait for it and retry.
	for !rm.Begin(func(err error) { ended <- err }) {
		running := rm.runningSave()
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
func (rm *rdbManager) runningSave() *saveJob {
	rm.saveMu.Lock()
	defer rm.saveMu.Unlock()
	return rm.running
}

var errSuperseded = errors.New("the save was interrupted by FLUSHALL or a shutdown")

// stopSaving cancels the running save, if any, and waits for it to finish.
func (rm *rdbManager) stopSaving() {
	if s := rm.runningSave(); s != nil {
		s.cancel(errSuperseded)
		<-s.done
	}
}

// save takes a snapshot of the cluster and writes it to the file.
func (rm *rdbManager) save(ctx context.Context) (saved config.SaveRecord, err error) {
	if n := rm.unavailableShards(); n > 0 {
		return saved, snapshot.UnavailableError{Cause: fmt.Errorf("%s unavailable", formatCountIs(int64(n), "shard"))}
	}
	snap, err := rm.g.snapshots.Take(ctx)
	if err != nil {
		return saved, err
	}
	defer snap.Close()
	saved = config.SaveRecord{At: snap.Time.Unix(), Changes: snap.Changes + snap.LibrariesVersion, Sequence: rm.sequence(snap)}
	pace := dump.Throttle{CommandCount: rm.g.CommandCounter()}
	_, err = rm.write(ctx, snap, saved.Sequence, true, func(keys int) {
		rm.keysWritten.Store(int64(keys))
		pace.Pause()
	})
	return saved, err
}

// sequence returns the sequence number that orders snap among the cluster's snapshots.
func (rm *rdbManager) sequence(snap *snapshot.Snapshot) int64 {
	return max(snap.Time.UnixMilli(), rm.settings.Load().Last.Sequence+1)
}

// write saves a snapshot, and returns the number of keys written. A snapshot that does not cover the whole cluster
// supersedes no other one, so it never replaces a file with data.
func (rm *rdbManager) write(
	ctx context.Context, snap *snapshot.Snapshot, sequence int64, complete bool, progress func(keys int),
) (keys int, err error) {
	if rm.file == nil {
		return 0, errNoDirectory
	}
	rm.writeMu.Lock()
	defer rm.writeMu.Unlock()
	current := rm.lineage()
	if !complete {
		current = dump.Lineage{{Run: runName(rm.runID, sequence)}}
	}
	recorded := slices.Clone(current)
	recorded[len(recorded)-1].Sequence = sequence
	before := rm.file.Path()
	preserved, err := rm.file.Write(ctx, current, func(out io.Writer) (err error) {
		keys, err = snap.WriteRDB(ctx, out, snapshot.WriteOptions{Lineage: recorded, Progress: progress})
		return err
	})
	if path := rm.file.Path(); preserved != "" && path != before {
		rm.g.shutdown.notify("%s was not overwritten, because it holds data that this cluster does not have. The keys are in %s.",
			preserved, filepath.Base(path))
	}
	return keys, err
}

// Path returns the path of the RDB file, or "" if none is configured.
func (rm *rdbManager) Path() string {
	if rm.file == nil {
		return ""
	}
	return rm.file.Path()
}

// Status implements session.Saves.
func (rm *rdbManager) Status() session.SaveStatus {
	last := rm.settings.Load().Last
	st := session.SaveStatus{
		Changes: last.Changes, Failed: last.Failed, Loaded: rm.loadedKeys, Expired: rm.expiredKeys, Done: rm.keysWritten.Load(), Log: rm.g.storage.status(),
	}
	if files := rm.unloaded.Load(); files != nil && len(*files) > 0 {
		st.Unloaded = &stats.SnapshotFile{Path: (*files)[0].Path, Modified: (*files)[0].Modified.UnixMilli()}
	}
	if r := rm.loadProgress.Load(); r != nil {
		st.Loading = *r
	}
	if last.At != 0 {
		st.Last = time.Unix(last.At, 0)
	}
	rm.saveMu.Lock()
	defer rm.saveMu.Unlock()
	if st.Took, st.Count = rm.lastDuration, rm.saveCount; rm.running != nil {
		st.Began = rm.running.began
	}
	return st
}

// Rewrite implements session.Saves.
func (rm *rdbManager) Rewrite() bool {
	return rm.g.storage.startCheckpoint(rm.g.Node.Env.Shards, rm.g.CommandCounter())
}

// saveRetryDelay is how long save points are suspended after a failed save.
const saveRetryDelay = 5 * time.Second

// tick is called about once a second. It checks the files and the save points in the background, because both checks
// can block.
func (rm *rdbManager) tick(now time.Time) {
	if rm.file == nil || !rm.ticking.CompareAndSwap(false, true) {
		return
	}
	rm.wg.Go(func() {
		defer rm.ticking.Store(false)
		if rm.checkFiles(); rm.saveDue(now) {
			rm.Begin(func(error) {})
		}
	})
}

// saveDue reports whether a save point requires this node to save. The lowest-numbered node that is up is responsible
// for save points.
func (rm *rdbManager) saveDue(now time.Time) bool {
	set, d := rm.settings.Load(), rm.g.Node.Env.Topology.Load()
	lower := func(m topology.Member) bool { return m.AcceptsShards() && m.Number < d.Self }
	if rm.g.Server.Fenced() || rm.unavailableShards() > 0 || slices.ContainsFunc(d.Members, lower) {
		return false
	}
	rm.saveMu.Lock()
	blocked := rm.running != nil || rm.lastError != "" && now.Sub(rm.lastAttempt) < saveRetryDelay
	rm.saveMu.Unlock()
	since := rm.g.Server.Started
	if set.Last.At != 0 {
		since = time.Unix(set.Last.At, 0)
	}
	needed := uint64(math.MaxUint64)
	for _, p := range set.Points {
		if now.Sub(since) > time.Duration(p.Seconds)*time.Second {
			needed = min(needed, uint64(max(p.Changes, 1)))
		}
	}
	if blocked || needed == math.MaxUint64 {
		return false
	}
	changes := rm.localChanges() + rm.peerChanges() + rm.g.Node.Env.Scripts.Functions().Version
	return changesSince(changes, set.Last.Changes) >= needed
}

// changesSince returns the number of changes since a save, given the change counter now and at the time of the save.
// The counter starts over when shards are loaded from disk.
func changesSince(now, saved uint64) uint64 {
	if now < saved {
		return now
	}
	return now - saved
}

// publishTimeout is how long publish waits for the catalog.
const publishTimeout = 5 * time.Second

// publish stores save-related settings, given as name-value pairs, in the catalog and on this node.
func (rm *rdbManager) publish(ctx context.Context, pairs ...string) {
	if m := rm.g.member; m != nil {
		ctx, cancel := context.WithTimeout(ctx, publishTimeout)
		defer cancel()
		if err := m.SetSettings(ctx, pairs...); err != nil {
			rm.g.log.Warn("cannot publish save status to the cluster", "file", rm.Path(), "error", err)
		}
	}
	if err := rm.g.Server.Config.Adopt(pairs); err != nil { // other nodes apply them from the catalog
		rm.g.log.Error("cannot apply save status", "error", err)
	}
}
