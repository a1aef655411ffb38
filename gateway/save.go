package gateway

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/gateway/dump"
	"github.com/troupedb/troupe/gateway/figures"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/settings"
	"github.com/troupedb/troupe/gateway/snapshot"
)

// saving is a save under way.
type saving struct {
	began  time.Time
	cancel context.CancelCauseFunc
	over   chan struct{}
}

// Begin implements session.Saves.
func (k *keeper) Begin(done func(error)) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.running != nil {
		return false
	}
	ctx, cancel := context.WithCancelCause(k.ctx)
	s := &saving{began: time.Now(), cancel: cancel, over: make(chan struct{})}
	k.running = s
	k.written.Store(0)
	k.done.Go(func() {
		saved, err := k.save(ctx)
		k.ended(ctx, s, saved, err)
		cancel(nil)
		done(err)
	})
	return true
}

// ended notes the end of a save, and tells the other nodes.
func (k *keeper) ended(ctx context.Context, s *saving, saved settings.Saved, err error) {
	last, why := k.settings.Load().Last, ""
	if last.Failed = err != nil; err == nil {
		last = saved
	} else {
		why = err.Error()
	}
	switch {
	case ctx.Err() != nil: // somebody did not want it any more
	case errors.As(err, new(snapshot.UnavailableError)): // that is no reason to refuse writes to the others
	default:
		k.publish(ctx, settings.LastSave, last.String())
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if err != nil && ctx.Err() == nil && why != k.why {
		k.g.log.Error("the keys could not be saved", "file", k.Path(), "error", err)
	}
	if k.running, k.tried, k.why = nil, time.Now(), why; err == nil {
		k.took = time.Since(s.began)
		k.count++
	}
	close(s.over)
}

// now saves the keys, and returns when that is done.
func (k *keeper) now(ctx context.Context) error {
	defer context.AfterFunc(ctx, k.stopSaving)()
	ended := make(chan error, 1)
	for !k.Begin(func(err error) { ended <- err }) { // the one under way began too early
		running := k.runningSave()
		if running == nil {
			continue
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-running.over:
		}
	}
	return <-ended
}

// runningSave returns the save in progress, or nil.
func (k *keeper) runningSave() *saving {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.running
}

var errSuperseded = errors.New("the save was interrupted by FLUSHALL or a shutdown")

// stopSaving ends a save that is under way.
func (k *keeper) stopSaving() {
	if s := k.runningSave(); s != nil {
		s.cancel(errSuperseded)
		<-s.over
	}
}

// save takes a snapshot of the cluster and writes it to the file.
func (k *keeper) save(ctx context.Context) (saved settings.Saved, err error) {
	if n := k.missing(); n > 0 {
		return saved, snapshot.UnavailableError{Cause: fmt.Errorf("%s not served", isOrAre(int64(n), "shard"))}
	}
	snap, err := k.g.snapshots.Take(ctx)
	if err != nil {
		return saved, err
	}
	defer snap.Close()
	saved = settings.Saved{At: snap.Time.Unix(), Changes: snap.Changes + snap.LibrariesVersion, Sequence: k.sequence(snap)}
	pace := dump.Pace{Load: k.g.CommandCounter()}
	_, err = k.write(ctx, snap, saved.Sequence, true, func(keys int) {
		k.written.Store(int64(keys))
		pace.Rest()
	})
	return saved, err
}

// sequence returns the position of a snapshot among those of the cluster.
func (k *keeper) sequence(snap *snapshot.Snapshot) int64 {
	return max(snap.Time.UnixMilli(), k.settings.Load().Last.Sequence+1)
}

// write saves a snapshot, and returns the number of keys written. A snapshot that does not cover the whole cluster
// supersedes no other one, so it never replaces a file with data.
func (k *keeper) write(
	ctx context.Context, snap *snapshot.Snapshot, sequence int64, whole bool, progress func(keys int),
) (keys int, err error) {
	if k.file == nil {
		return 0, errNoDirectory
	}
	k.one.Lock()
	defer k.one.Unlock()
	current := k.lineage()
	if !whole {
		current = dump.Lineage{{Run: runName(k.run, sequence)}}
	}
	recorded := slices.Clone(current)
	recorded[len(recorded)-1].Sequence = sequence
	before := k.file.Path()
	preserved, err := k.file.Write(ctx, current, func(out io.Writer) (err error) {
		keys, err = snap.WriteRDB(ctx, out, snapshot.WriteOptions{Lineage: recorded, Progress: progress})
		return err
	})
	if path := k.file.Path(); preserved != "" && path != before {
		k.g.shutdown.tell("%s was not overwritten, because it holds data that this cluster does not have. The keys are in %s.",
			preserved, filepath.Base(path))
	}
	return keys, err
}

// Path returns where the file is, "" if there is none.
func (k *keeper) Path() string {
	if k.file == nil {
		return ""
	}
	return k.file.Path()
}

// Status implements session.Saves.
func (k *keeper) Status() session.SaveStatus {
	last := k.settings.Load().Last
	st := session.SaveStatus{
		Changes: last.Changes, Failed: last.Failed, Loaded: k.loaded, Expired: k.expired, Done: k.written.Load(), Log: k.g.storage.status(),
	}
	if files := k.unloaded.Load(); files != nil && len(*files) > 0 {
		st.Unloaded = &figures.SnapshotFile{Path: (*files)[0].Path, Modified: (*files)[0].Modified.UnixMilli()}
	}
	if r := k.reading.Load(); r != nil {
		st.Reading = *r
	}
	if last.At != 0 {
		st.Last = time.Unix(last.At, 0)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if st.Took, st.Count = k.took, k.count; k.running != nil {
		st.Began = k.running.began
	}
	return st
}

// Rewrite implements session.Saves.
func (k *keeper) Rewrite() bool {
	return k.g.storage.rewrite(k.g.Node.Env.Shards, k.g.CommandCounter())
}

// retryAfter is how long save points wait after a save that has failed.
const retryAfter = 5 * time.Second

// tick is called about once a second. It checks the files and the save points in the background, because both may wait.
func (k *keeper) tick(now time.Time) {
	if k.file == nil || !k.ticking.CompareAndSwap(false, true) {
		return
	}
	k.done.Go(func() {
		defer k.ticking.Store(false)
		if k.checkFiles(); k.due(now) {
			k.Begin(func(error) {})
		}
	})
}

// due reports whether a save point requires this node to save. Of the nodes that are up, the one with the lowest number
// is responsible.
func (k *keeper) due(now time.Time) bool {
	set, d := k.settings.Load(), k.g.Node.Env.Topology.Load()
	lower := func(m directory.Member) bool { return m.AcceptsShards() && m.Number < d.Self }
	if k.g.Server.Fenced() || k.missing() > 0 || slices.ContainsFunc(d.Members, lower) {
		return false
	}
	k.mu.Lock()
	waits := k.running != nil || k.why != "" && now.Sub(k.tried) < retryAfter
	k.mu.Unlock()
	since := k.g.Server.Started
	if set.Last.At != 0 {
		since = time.Unix(set.Last.At, 0)
	}
	needed := uint64(math.MaxUint64)
	for _, p := range set.Points {
		if now.Sub(since) > time.Duration(p.Seconds)*time.Second {
			needed = min(needed, uint64(max(p.Changes, 1)))
		}
	}
	if waits || needed == math.MaxUint64 {
		return false
	}
	changes := k.changes() + k.changesOfOthers() + k.g.Node.Env.Scripts.Functions().Version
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
func (k *keeper) publish(ctx context.Context, pairs ...string) {
	if m := k.g.member; m != nil {
		ctx, cancel := context.WithTimeout(ctx, publishTimeout)
		defer cancel()
		if err := m.SetSettings(ctx, pairs...); err != nil {
			k.g.log.Warn("other nodes do not know that the keys were saved", "file", k.Path(), "error", err)
		}
	}
	if err := k.g.Server.Config.Adopt(pairs); err != nil { // others do so soon
		k.g.log.Error("a setting of saves is not taken", "error", err)
	}
}
