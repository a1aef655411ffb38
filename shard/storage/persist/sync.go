package persist

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// syncInterval is the time between syncs under EverySecond.
const syncInterval = time.Second

// syncer syncs the log on a goroutine of its own.
type syncer struct {
	durable      atomic.Uint64 // position up to which the log is durable
	lastDuration atomic.Int64  // in nanoseconds; 0 if the last sync had nothing to do
	wakeCh       chan struct{} // signals that there is work to do
	quit         chan struct{} // closed to stop the syncer
	done         chan struct{} // closed once the syncer has stopped
	driver       Driver        // if not nil, replaces the goroutine

	mu               sync.Mutex
	retired          []vfs.File // earlier segments that are not durable yet
	state            syncState
	durableAtFailure uint64      // the durable position when state last left stateHealthy
	abort            func()      // cancels the checkpoint in progress; may be nil
	syncMu           sync.Locker // held during a sync
}

// syncState says whether a successful sync can be trusted. After a failed sync, the operating system may have dropped
// the unwritten data, and later syncs succeed without it. The next checkpoint round repairs this; see
// Store.rewriteSegments.
type syncState uint8

const (
	stateHealthy    syncState = iota
	stateFailed               // a sync has failed
	stateRecovering           // checkpoints are being taken to recover from the failure
)

// ErrSyncFailed means that a sync has failed, so data written to the log before then may not be on disk.
var ErrSyncFailed = errors.New("log sync failed: recent writes may not be on disk until the next checkpoint")

// syncFailed reports whether a sync has failed and the store has not recovered yet.
func (y *syncer) syncFailed() bool {
	y.mu.Lock()
	defer y.mu.Unlock()
	return y.state != stateHealthy
}

func (y *syncer) setState(t syncState) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if y.state == stateHealthy {
		y.durableAtFailure = y.durable.Load()
	}
	if y.state = t; t == stateFailed && y.abort != nil {
		y.abort()
	}
}

func (y *syncer) start(s *Store, durable uint64) {
	y.durable.Store(durable)
	if y.driver, y.syncMu = s.o.Driver, s.o.Driver; y.driver != nil {
		return
	}
	y.syncMu = &sync.Mutex{}
	y.wakeCh, y.quit, y.done = make(chan struct{}, 1), make(chan struct{}), make(chan struct{})
	go y.run(s)
}

// wake makes the syncer check for work now.
func (y *syncer) wake() {
	if y.driver != nil {
		y.driver.Wake()
		return
	}
	select {
	case y.wakeCh <- struct{}{}:
	default:
	}
}

// stop stops the syncer after a final sync.
func (y *syncer) stop(s *Store) {
	if y.driver != nil {
		s.maintain(true)
		return
	}
	close(y.quit)
	<-y.done
}

// retire takes ownership of a finished segment's file, which the next sync closes.
func (y *syncer) retire(f vfs.File) {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.retired = append(y.retired, f)
}

func (y *syncer) run(s *Store) {
	defer close(y.done)
	ticker := time.NewTicker(syncInterval)
	defer ticker.Stop()
	for {
		select {
		case <-y.quit:
			s.maintain(true)
			return
		case <-ticker.C:
			s.Maintain(true)
		case <-y.wakeCh:
			s.Maintain(false)
		}
	}
}

// maintain reserves disk space for the log, and syncs the log if syncDue is set or the policy is Always.
func (s *Store) maintain(due bool) {
	s.mu.Lock()
	s.reserve()
	s.mu.Unlock()
	if due || Policy(s.policy.Load()) == Always {
		if err := s.Sync(); err != nil {
			s.o.Logger.Error("log sync failed", "error", err)
		}
	}
}

// takeRetired removes and returns the retired segments. If syncing them fails, the caller puts them back with
// restoreRetired.
func (y *syncer) takeRetired() (retired []vfs.File, state syncState) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if y.state != stateFailed {
		retired, y.retired = y.retired, nil
	}
	return retired, y.state
}

func (y *syncer) restoreRetired(retired []vfs.File) {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.retired = append(retired, y.retired...)
}

// Sync makes everything written so far durable.
func (s *Store) Sync() error {
	y := &s.syncer
	y.syncMu.Lock()
	defer y.syncMu.Unlock()
	s.mu.Lock()
	file, end, err := s.file, s.end, s.failed.err
	s.mu.Unlock()
	if err != nil {
		return err
	}
	retired, state := y.takeRetired()
	if state == stateFailed {
		return ErrSyncFailed
	}
	if end == y.durable.Load() && len(retired) == 0 {
		y.lastDuration.Store(0)
		return nil
	}
	defer func(began time.Time) { y.lastDuration.Store(int64(time.Since(began))) }(time.Now())
	if err := s.syncFiles(retired, file); err != nil {
		y.restoreRetired(retired)
		return err
	}
	for _, f := range retired {
		_ = f.Close()
	}
	if y.durable.Store(end); state == stateHealthy {
		s.reader.Commit(end)
	}
	return nil
}

// syncFiles syncs the retired segments and the current one.
func (s *Store) syncFiles(retired []vfs.File, file vfs.File) error {
	for _, f := range append(slices.Clone(retired), file) {
		if err := f.Sync(); err != nil {
			s.syncer.setState(stateFailed)
			s.setFull(true)
			return errors.Join(ErrSyncFailed, err)
		}
	}
	if len(retired) > 0 { // a new file has been created
		return s.o.FS.SyncDir()
	}
	return nil
}

// finishRecovery ends an attempt to recover from a failed sync. If it succeeded, every shard's data is on disk again,
// and the written records count as committed.
func (s *Store) finishRecovery(all bool) {
	if !all {
		s.syncer.setState(stateFailed)
		return
	}
	s.syncer.setState(stateHealthy)
	s.o.Logger.Warn("recovered from failed log sync; all shards are on disk")
	s.reader.Commit(s.syncer.durable.Load())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.commitWritten(s.reader)
}
