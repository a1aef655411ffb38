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

// saving is a save under way.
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

// ended notes the end of a save, and tells the other nodes.
func (rm *rdbManager) finishSave(ctx context.Context, s *saveJob, saved config.SaveRecord, err error) {
	last, reason := rm.settings.Load().Last, ""
	if last.Failed = err != nil; err == nil {
		last = saved
	} else {
		reason = err.Error()
	}
	switch {
	case ctx.Err() != nil: // somebody did not want it any more
	case errors.As(err, new(snapshot.UnavailableError)): // that is no reason to refuse writes to the others
	default:
		rm.publish(ctx, config.LastSave, last.String())
	}
	rm.saveMu.Lock()
	defer rm.saveMu.Unlock()
	if err != nil && ctx.Err() == nil && reason != rm.lastError {
		rm.g.log.Error("the keys could not be saved", "file", rm.Path(), "error", err)
	}
	if rm.running, rm.lastAttempt, rm.lastError = nil, time.Now(), reason; err == nil {
		rm.lastDuration = time.Since(s.began)
		rm.saveCount++
	}
	close(s.done)
}

// now saves the keys, and returns when that is done.
func (rm *rdbManager) saveAndWait(ctx context.Context) error {
	defer context.AfterFunc(ctx, rm.stopSaving)()
	ended := make(chan error, 1)
	for !rm.Begin(func(err error) { ended <- err }) { // the one under way began too early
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

// stopSaving ends a save that is under way.
func (rm *rdbManager) stopSaving() {
	if s := rm.runningSave(); s != nil {
		s.cancel(errSuperseded)
		<-s.done
	}
}

// save takes a snapshot of the cluster and writes it to the file.
func (rm *rdbManager) save(ctx context.Context) (saved config.SaveRecord, err error) {
	if n := rm.unavailableShards(); n > 0 {
		return saved, snapshot.UnavailableError{Cause: fmt.Errorf("%s not served", formatCountIs(int64(n), "shard"))}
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

// sequence returns the position of a snapshot among those of the cluster.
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

// Path returns where the file is, "" if there is none.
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

// retryAfter is how long save points wait after a save that has failed.
const saveRetryDelay = 5 * time.Second

// tick is called about once a second. It checks the files and the save points in the background, because both may wait.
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

// due reports whether a save point requires this node to save. Of the nodes that are up, the one with the lowest number
// is responsible.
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

// changesSince returns how many changes there were since a save. Shards that have come from a disk count anew.
func changesSince(now, saved uint64) uint64 {
	if now < saved {
		return now
	}
	return now - saved
}

// publishFor is how long the catalog is waited for.
const publishTimeout = 5 * time.Second

// publish stores settings about saves, given as pairs of name and value, in the catalog and on this node.
func (rm *rdbManager) publish(ctx context.Context, pairs ...string) {
	if m := rm.g.member; m != nil {
		ctx, cancel := context.WithTimeout(ctx, publishTimeout)
		defer cancel()
		if err := m.SetSettings(ctx, pairs...); err != nil {
			rm.g.log.Warn("other nodes do not know that the keys were saved", "file", rm.Path(), "error", err)
		}
	}
	if err := rm.g.Server.Config.Adopt(pairs); err != nil { // others do so soon
		rm.g.log.Error("a setting of saves is not taken", "error", err)
	}
}
