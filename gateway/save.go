package gateway

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/gateway/dump"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/settings"
	"github.com/troupedb/troupe/gateway/snapshot"
)

// saves saves the keys of the cluster while it serves: SAVE, BGSAVE, and save points.
type saves struct {
	mu      sync.Mutex
	running *saving       // nil: none is under way
	tried   time.Time     // when the last one ended
	why     string        // it has failed, "": it has not
	took    time.Duration // the last one that did not fail
	count   int
	written atomic.Int64 // keys, by the one under way
	others  uint64       // changes that the other nodes have counted, as of the last time that they were asked
	// savedFunctions is the version of the libraries in the file.
	savedFunctions atomic.Uint64
}

// saving is a save under way.
type saving struct {
	began  time.Time
	cancel context.CancelFunc
	over   chan struct{}
}

// Begin implements session.Saves.
func (k *keeper) Begin(done func(error)) bool {
	k.saves.mu.Lock()
	defer k.saves.mu.Unlock()
	if k.running != nil {
		return false
	}
	ctx, cancel := context.WithCancel(k.ctx)
	s := &saving{began: time.Now(), cancel: cancel, over: make(chan struct{})}
	k.running = s
	k.written.Store(0)
	k.done.Go(func() {
		changes, err := k.save(ctx)
		k.ended(ctx, s, changes, err)
		done(err)
	})
	return true
}

// ended notes the end of a save, and tells the other nodes.
func (k *keeper) ended(ctx context.Context, s *saving, changes uint64, err error) {
	last, why := k.settings.Load().Last, ""
	if last.Failed = err != nil; err == nil {
		last.At, last.Changes = s.began.Unix(), changes
	} else {
		why = err.Error()
	}
	switch {
	case ctx.Err() != nil: // somebody did not want it any more
	case errors.As(err, new(snapshot.UnavailableError)): // that is no reason to refuse writes to the others
	default:
		k.publish(ctx, last)
	}
	k.saves.mu.Lock()
	defer k.saves.mu.Unlock()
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
	k.saves.mu.Lock()
	defer k.saves.mu.Unlock()
	return k.running
}

// stopSaving ends a save that is under way.
func (k *keeper) stopSaving() {
	if s := k.runningSave(); s != nil {
		s.cancel()
		<-s.over
	}
}

// save takes a snapshot of the cluster and writes it to the file. It returns the change counter of the snapshot.
func (k *keeper) save(ctx context.Context) (changes uint64, err error) {
	if n := k.missing(); n > 0 {
		return 0, snapshot.UnavailableError{Cause: fmt.Errorf("%s not served", isOrAre(int64(n), "shard"))}
	}
	snap, err := k.g.snapshots.Take(ctx)
	if err != nil {
		return 0, err
	}
	defer snap.Close()
	pace := dump.Pace{Load: Load(k.g)}
	_, err = k.write(ctx, snap, true, func(keys int) {
		k.written.Store(int64(keys))
		pace.Rest()
	})
	return snap.Changes, err
}

// write replaces the file with a snapshot, and returns the number of keys written. A snapshot that does not cover the
// whole cluster is written under another name.
func (k *keeper) write(ctx context.Context, snap *snapshot.Snapshot, whole bool, progress func(int)) (keys int, err error) {
	if k.file == nil {
		return 0, errNoFolder
	}
	k.one.Lock()
	defer k.one.Unlock()
	if k.file.Know(k.settings.Load().Known...); !whole {
		k.file.Forget()
	}
	foreign, err := k.file.Write(ctx, func(out io.Writer) (err error) {
		keys, err = snap.WriteRDB(ctx, out, snapshot.WriteOptions{Progress: progress})
		return err
	})
	if err == nil {
		k.savedFunctions.Store(snap.LibrariesVersion)
	}
	switch name := filepath.Base(k.file.Path()); {
	case foreign != "" && whole:
		k.g.shutdown.tell("%s is not of this cluster, so it stays as it is: the keys are in %s.", foreign, name)
	case foreign != "":
		k.g.shutdown.tell("%s stays as it is, as the cluster has lost shards since: what is left is in %s.", foreign, name)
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
	if r := k.reading.Load(); r != nil {
		st.Reading = *r
	}
	if last.At != 0 {
		st.Last = time.Unix(last.At, 0)
	}
	k.saves.mu.Lock()
	defer k.saves.mu.Unlock()
	if st.Took, st.Count = k.took, k.count; k.running != nil {
		st.Began = k.running.began
	}
	return st
}

// Rewrite implements session.Saves.
func (k *keeper) Rewrite() bool {
	return k.g.storage.rewrite(k.g.Node.Env.Shards, Load(k.g))
}

// retryAfter is how long save points wait after a save that has failed.
const retryAfter = 5 * time.Second

// due saves the keys if a save point wants that. It is called about once a second. Of the cluster's nodes that are up
// the one with the lowest number does so.
func (k *keeper) due(now time.Time) {
	set, d := k.settings.Load(), k.g.Node.Env.Where.Load()
	if k.file == nil || len(set.Points) == 0 || k.g.Server.Fenced() || k.missing() > 0 || slices.ContainsFunc(d.Members, func(m directory.Member) bool {
		return m.Takes() && m.Number < d.Self
	}) {
		return
	}
	k.saves.mu.Lock()
	waits := k.running != nil || k.why != "" && now.Sub(k.tried) < retryAfter
	changes := k.others
	k.saves.mu.Unlock()
	if waits {
		return
	}
	since := k.g.Server.Started
	if set.Last.At != 0 {
		since = time.Unix(set.Last.At, 0)
	}
	changes = changesSince(changes+k.changes(), set.Last.Changes)
	changes += changesSince(k.g.Node.Env.Scripts.Functions().Version, k.savedFunctions.Load())
	elapsed := false
	for _, p := range set.Points {
		if now.Sub(since) <= time.Duration(p.Seconds)*time.Second {
			continue
		}
		if elapsed = true; changes >= uint64(max(p.Changes, 1)) {
			k.Begin(func(error) {})
			return
		}
	}
	if elapsed {
		k.askChanges(func(sum uint64) {
			k.saves.mu.Lock()
			defer k.saves.mu.Unlock()
			k.others = sum
		})
	}
}

// changesSince returns how many changes there were since a save. Shards that have come from a disk count anew.
func changesSince(now, saved uint64) uint64 {
	if now < saved {
		return now
	}
	return now - saved
}

const (
	// maxKnown is how many files the cluster knows.
	maxKnown = 16
	// publishFor is how long the catalog is waited for.
	publishFor = 5 * time.Second
)

// publish tells all nodes when the keys were saved last, and which files the cluster has read and written, so that any
// of them may replace these.
func (k *keeper) publish(ctx context.Context, last settings.Saved) {
	known := slices.Clone(k.settings.Load().Known)
	for _, s := range k.file.Known() {
		if !slices.Contains(known, s) {
			known = append(known, s)
		}
	}
	pairs := []string{settings.KnownDumps, strings.Join(known[max(0, len(known)-maxKnown):], " "), settings.LastSave, fmt.Sprint(last)}
	if m := k.g.member; m != nil {
		ctx, cancel := context.WithTimeout(ctx, publishFor)
		defer cancel()
		if err := m.SetSettings(ctx, pairs...); err != nil {
			k.g.log.Warn("other nodes do not know that the keys were saved", "file", k.file.Path(), "error", err)
		}
	}
	if err := k.g.Server.Config.Adopt(pairs); err != nil { // others do so soon
		k.g.log.Error("a setting of saves is not taken", "error", err)
	}
}
