package persist

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/syncutil"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// syncInterval is the time between syncs under EverySecond.
const syncInterval = time.Second

// syncer syncs the journal on a dedicated goroutine.
type syncer struct {
	durable         atomic.Uint64 // offset up to which the journal is durable
	durablePosition atomic.Uint64 // position of the node's own log at that offset
	timer           delayTimer
	wakeCh          chan struct{} // signals that there is work to do
	quit            chan struct{} // closed to stop the syncer
	done            chan struct{} // closed once the syncer has stopped

	mu               sync.Mutex
	retired          []vfs.File // earlier segments that are not durable yet
	state            syncState
	durableAtFailure uint64 // the durable offset when state last left stateHealthy
	abort            func() // cancels the checkpoint in progress; may be nil
	waiters          []syncWaiter
	syncMu           syncutil.LongMutex // held during a sync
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
func (sy *syncer) syncFailed() bool {
	sy.mu.Lock()
	defer sy.mu.Unlock()
	return sy.state != stateHealthy
}

func (sy *syncer) setState(state syncState) {
	sy.mu.Lock()
	defer sy.mu.Unlock()
	if sy.state == stateHealthy {
		sy.durableAtFailure = sy.durable.Load()
	}
	sy.state = state
	if state == stateFailed && sy.abort != nil {
		sy.abort()
	}
}

func (sy *syncer) start(s *Store) {
	sy.durable.Store(s.end)
	sy.durablePosition.Store(s.position)
	sy.wakeCh, sy.quit, sy.done = make(chan struct{}, 1), make(chan struct{}), make(chan struct{})
	go sy.run(s)
}

// wake makes the syncer check for work now.
func (sy *syncer) wake() {
	select {
	case sy.wakeCh <- struct{}{}:
	default:
	}
}

// stop stops the syncer after a final sync.
func (sy *syncer) stop() {
	close(sy.quit)
	<-sy.done
}

// retire takes ownership of a finished segment's file, which the next sync closes.
func (sy *syncer) retire(f vfs.File) {
	sy.mu.Lock()
	defer sy.mu.Unlock()
	sy.retired = append(sy.retired, f)
}

func (sy *syncer) run(s *Store) {
	defer close(sy.done)
	ticker := time.NewTicker(syncInterval)
	defer ticker.Stop()
	for {
		select {
		case <-sy.quit:
			s.maintain(true)
			return
		case <-ticker.C:
			s.maintain(s.Policy() == EverySecond)
		case <-sy.wakeCh:
			s.maintain(false)
		}
	}
}

// DurableOffset returns an offset up to which the journal would survive a power failure. It never waits for the disk.
func (s *Store) DurableOffset() uint64 {
	sy := &s.syncer
	sy.mu.Lock()
	defer sy.mu.Unlock()
	if sy.state != stateHealthy {
		return sy.durableAtFailure
	}
	return sy.durable.Load()
}

// maintain reserves disk space for the journal, syncs it if syncDue is set or something waits for that, and updates the
// condition file.
func (s *Store) maintain(syncDue bool) {
	s.mu.Lock()
	s.reserve()
	s.mu.Unlock()
	if syncDue || s.syncsFirst() || s.syncer.hasWaiters() {
		if err := s.Sync(); err != nil {
			s.opts.Logger.Error("log sync failed", "error", err)
		}
		s.syncer.notifyWaiters()
	}
	s.updateCondition()
}

// takeRetired removes and returns the retired segments, except in stateFailed, which leaves them to rewriteSegments. If
// syncing them fails, the caller puts them back with restoreRetired.
func (sy *syncer) takeRetired() (retired []vfs.File, state syncState) {
	sy.mu.Lock()
	defer sy.mu.Unlock()
	if sy.state != stateFailed {
		retired, sy.retired = sy.retired, nil
	}
	return retired, sy.state
}

func (sy *syncer) restoreRetired(retired []vfs.File) {
	sy.mu.Lock()
	defer sy.mu.Unlock()
	sy.retired = append(retired, sy.retired...)
}

// Sync makes everything written so far durable, and commits the log up to that point. It commits nothing until the
// store has recovered from a failed sync.
func (s *Store) Sync() error {
	sy, wanted := &s.syncer, s.Offset() // Another sync may cover that offset while this one waits for its turn.
	sy.syncMu.Lock()
	defer sy.syncMu.Unlock()
	s.mu.Lock()
	file, end, position, err := s.file, s.end, s.position, s.failed.err
	var last segment
	if n := len(s.segments); n > 0 { // There is no segment after a failed SwitchDirectory.
		last = s.segments[n-1]
	}
	s.mu.Unlock()
	if err != nil {
		return err
	}
	retired, state := sy.takeRetired()
	if state == stateFailed {
		return ErrSyncFailed
	}
	// The bounds are rewritten about once per segment, because extendBounds does nothing once they reach into the last.
	defer s.extendBounds(last.start)
	if wanted <= sy.durable.Load() && len(retired) == 0 {
		return nil
	}
	sy.timer.begin()
	defer sy.timer.end()
	if err := s.syncFiles(retired, file); err != nil {
		sy.restoreRetired(retired)
		return err
	}
	for _, f := range retired {
		_ = f.Close()
	}
	sy.durablePosition.Store(position)
	sy.durable.Store(end)
	if state == stateHealthy {
		s.reader.Commit(position)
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
		return s.opts.FS.SyncDir()
	}
	return nil
}

// finishRecovery ends an attempt to recover from a failed sync. If it succeeded, every shard's data is on disk again,
// and the written records count as committed.
func (s *Store) finishRecovery(succeeded bool) {
	if !succeeded {
		s.syncer.setState(stateFailed)
		return
	}
	s.syncer.setState(stateHealthy)
	s.opts.Logger.Warn("recovered from failed log sync; all shards are on disk")
	s.reader.Commit(s.syncer.durablePosition.Load())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.commitWritten(s.reader)
}
