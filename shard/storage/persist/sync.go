package persist

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// syncEvery is how often EverySecond makes the log durable.
const syncInterval = time.Second

// syncer makes the log durable, on a goroutine of its own.
type syncer struct {
	durable      atomic.Uint64 // position
	lastDuration atomic.Int64  // nanoseconds of the last sync, 0: it had nothing to do
	wakeCh       chan struct{} // has an element if there is something to do now
	quit         chan struct{} // closed when the syncer must end
	done         chan struct{} // closed when it has ended
	driver       Driver        // nil: it has its goroutine

	mu               sync.Mutex
	retired          []vfs.File // earlier segments that are not durable yet
	state            syncState
	durableAtFailure uint64      // up to where the log was durable when it was trusted last
	abort            func()      // ends the checkpoint that is being made, may be nil
	syncMu           sync.Locker // held during a sync
}

// trust tells whether what was written is on the disk. After a sync has failed the system may have dropped what it had
// not written, and later syncs succeed without that. The next round of checkpoints makes it good, see rewrite.
type syncState uint8

const (
	stateHealthy    syncState = iota
	stateFailed               // a sync has failed
	stateRecovering           // checkpoints are being made since
)

// ErrLost means that a sync has failed, so what was written to the log before may not be on the disk.
var ErrSyncFailed = errors.New("the disk has failed to keep what was written: new checkpoints of all shards are needed")

// distrusts tells whether the log may have lost something.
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

// stir makes the syncer look for work now.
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

// stop ends the syncer after a last sync.
func (y *syncer) stop(s *Store) {
	if y.driver != nil {
		s.maintain(true)
		return
	}
	close(y.quit)
	<-y.done
}

// retire takes over a segment that was written to its end.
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

// tend reserves room for the log. It makes that durable if this is due, and with Always.
func (s *Store) maintain(due bool) {
	s.mu.Lock()
	s.reserve()
	s.mu.Unlock()
	if due || Policy(s.policy.Load()) == Always {
		if err := s.Sync(); err != nil {
			s.o.Logger.Error("the log on the disk cannot be made durable", "error", err)
		}
	}
}

// take returns the retired segments, which give brings back if they are not durable after all.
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

// Sync makes durable what was written so far.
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

// syncFiles syncs the retired segments and the present one.
func (s *Store) syncFiles(retired []vfs.File, file vfs.File) error {
	for _, f := range append(slices.Clone(retired), file) {
		if err := f.Sync(); err != nil {
			s.syncer.setState(stateFailed)
			s.setFull(true)
			return errors.Join(ErrSyncFailed, err)
		}
	}
	if len(retired) > 0 { // there is a new file
		return s.o.FS.SyncDir()
	}
	return nil
}

// regain ends the attempt to make a failed sync good. If all shards are on the disk what was written counts as safe again.
func (s *Store) finishRecovery(all bool) {
	if !all {
		s.syncer.setState(stateFailed)
		return
	}
	s.syncer.setState(stateHealthy)
	s.o.Logger.Warn("all shards are on the disk again")
	s.reader.Commit(s.syncer.durable.Load())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.commitWritten(s.reader)
}
