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
	durable atomic.Uint64 // offset up to which the journal is durable
	timer   delayTimer
	damaged atomic.Bool   // see Store.Damaged; changed under syncMu
	wakeCh  chan struct{} // signals that there is work to do
	quit    chan struct{} // closed to stop the syncer
	done    chan struct{} // closed once the syncer has stopped

	mu      sync.Mutex
	retired []vfs.File // earlier segments that are not durable yet
	waiters []syncWaiter
	syncMu  syncutil.LongMutex // held during a sync
}

func (sy *syncer) start(s *Store) {
	sy.durable.Store(s.end)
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
func (s *Store) DurableOffset() uint64 { return s.syncer.durable.Load() }

// maintain reserves disk space for the journal, syncs it if syncDue is set or something waits for that, and updates the
// condition file.
func (s *Store) maintain(syncDue bool) {
	s.mu.Lock()
	s.reserve()
	s.mu.Unlock()
	if syncDue || s.syncsFirst() || s.syncer.hasWaiters() {
		if err := s.Sync(); err != nil && !errors.Is(err, ErrDamaged) {
			s.opts.Logger.Error("log sync failed", "error", err)
		}
		s.syncer.notifyWaiters()
	}
	s.updateCondition()
}

// takeRetired removes and returns the files of the retired segments. The caller must close them.
func (sy *syncer) takeRetired() (retired []vfs.File) {
	sy.mu.Lock()
	defer sy.mu.Unlock()
	retired, sy.retired = sy.retired, nil
	return retired
}

func (sy *syncer) restoreRetired(retired []vfs.File) {
	sy.mu.Lock()
	defer sy.mu.Unlock()
	sy.retired = append(retired, sy.retired...)
}

// closeAll closes files that are either durable or no longer needed.
func closeAll(files []vfs.File) {
	for _, f := range files {
		_ = f.Close()
	}
}

// Sync makes everything written so far durable, and commits the log up to that point. It returns ErrDamaged from a
// failed sync until the store has been rebuilt.
func (s *Store) Sync() error {
	sy, wanted := &s.syncer, s.Offset() // A concurrent sync may reach that offset before syncMu is free.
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
	if s.Damaged() {
		return ErrDamaged
	}
	retired := sy.takeRetired()
	// The bounds are rewritten about once per segment, because extendBounds does nothing once they reach into the last.
	defer s.extendBounds(last.start)
	if wanted <= sy.durable.Load() && len(retired) == 0 {
		return nil
	}
	sy.timer.begin()
	defer sy.timer.end()
	if err := s.syncFiles(retired, file); err != nil {
		sy.restoreRetired(retired)
		return s.onSyncError(err)
	}
	closeAll(retired)
	sy.durable.Store(end)
	s.reader.Commit(position)
	return nil
}

// syncFiles syncs the retired segments and the current one.
func (s *Store) syncFiles(retired []vfs.File, file vfs.File) error {
	for _, f := range append(slices.Clone(retired), file) {
		if err := f.Sync(); err != nil {
			return err
		}
	}
	if len(retired) > 0 { // a new file has been created
		return s.opts.FS.SyncDir()
	}
	return nil
}
