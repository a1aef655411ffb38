package persist

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/shard/disk"
)

// syncEvery is how often EverySecond makes the log durable.
const syncEvery = time.Second

// syncer makes the log durable, on a goroutine of its own.
type syncer struct {
	durable atomic.Uint64 // position
	took    atomic.Int64  // nanoseconds of the last sync, 0: it had nothing to do
	wake    chan struct{} // has an element if there is something to do now
	end     chan struct{} // closed when the syncer must end
	done    chan struct{} // closed when it has ended
	driver  Driver        // nil: it has its goroutine

	mu      sync.Mutex
	retired []disk.File // earlier segments that are not durable yet
	trust   trust
	sound   uint64      // up to where the log was durable when it was trusted last
	abort   func()      // ends the checkpoint that is being made, may be nil
	busy    sync.Locker // held during a sync
}

// trust tells whether what was written is on the disk. After a sync has failed the system may have dropped what it had
// not written, and later syncs succeed without that. The next round of checkpoints makes it good, see rewrite.
type trust uint8

const (
	trusted   trust = iota
	lost            // a sync has failed
	regaining       // checkpoints are being made since
)

// ErrLost means that a sync has failed, so what was written to the log before may not be on the disk.
var ErrLost = errors.New("the disk has failed to keep what was written: new checkpoints of all shards are needed")

// distrusts tells whether the log may have lost something.
func (y *syncer) distrusts() bool {
	y.mu.Lock()
	defer y.mu.Unlock()
	return y.trust != trusted
}

func (y *syncer) set(t trust) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if y.trust == trusted {
		y.sound = y.durable.Load()
	}
	if y.trust = t; t == lost && y.abort != nil {
		y.abort()
	}
}

func (y *syncer) start(s *Store, durable uint64) {
	y.durable.Store(durable)
	if y.driver, y.busy = s.o.Driver, s.o.Driver; y.driver != nil {
		return
	}
	y.busy = &sync.Mutex{}
	y.wake, y.end, y.done = make(chan struct{}, 1), make(chan struct{}), make(chan struct{})
	go y.run(s)
}

// stir makes the syncer look for work now.
func (y *syncer) stir() {
	if y.driver != nil {
		y.driver.Stir()
		return
	}
	select {
	case y.wake <- struct{}{}:
	default:
	}
}

// stop ends the syncer after a last sync.
func (y *syncer) stop(s *Store) {
	if y.driver != nil {
		s.maintain(true)
		return
	}
	close(y.end)
	<-y.done
}

// retire takes over a segment that was written to its end.
func (y *syncer) retire(f disk.File) {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.retired = append(y.retired, f)
}

func (y *syncer) run(s *Store) {
	defer close(y.done)
	ticker := time.NewTicker(syncEvery)
	defer ticker.Stop()
	for {
		select {
		case <-y.end:
			s.maintain(true)
			return
		case <-ticker.C:
			s.Maintain(true)
		case <-y.wake:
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
func (y *syncer) take() (retired []disk.File, now trust) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if y.trust != lost {
		retired, y.retired = y.retired, nil
	}
	return retired, y.trust
}

func (y *syncer) give(retired []disk.File) {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.retired = append(retired, y.retired...)
}

// Sync makes durable what was written so far.
func (s *Store) Sync() error {
	y := &s.syncer
	y.busy.Lock()
	defer y.busy.Unlock()
	s.mu.Lock()
	file, end, err := s.file, s.end, s.failed.err
	s.mu.Unlock()
	if err != nil {
		return err
	}
	retired, now := y.take()
	if now == lost {
		return ErrLost
	}
	if end == y.durable.Load() && len(retired) == 0 {
		y.took.Store(0)
		return nil
	}
	defer func(began time.Time) { y.took.Store(int64(time.Since(began))) }(time.Now())
	if err := s.syncFiles(retired, file); err != nil {
		y.give(retired)
		return err
	}
	for _, f := range retired {
		_ = f.Close()
	}
	if y.durable.Store(end); now == trusted {
		s.reader.Commit(end)
	}
	return nil
}

// syncFiles syncs the retired segments and the present one.
func (s *Store) syncFiles(retired []disk.File, file disk.File) error {
	for _, f := range append(slices.Clone(retired), file) {
		if err := f.Sync(); err != nil {
			s.syncer.set(lost)
			s.setFull(true)
			return errors.Join(ErrLost, err)
		}
	}
	if len(retired) > 0 { // there is a new file
		return s.o.FS.SyncDir()
	}
	return nil
}

// regain ends the attempt to make a failed sync good. If all shards are on the disk what was written counts as safe again.
func (s *Store) regain(all bool) {
	if !all {
		s.syncer.set(lost)
		return
	}
	s.syncer.set(trusted)
	s.o.Logger.Warn("all shards are on the disk again")
	s.reader.Commit(s.syncer.durable.Load())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.written(s.reader)
}
