package persist

import (
	"slices"
	"sync"
	"time"
)

const (
	// delayMemory is how long a finished operation counts in Delay.Recent.
	delayMemory = 10 * time.Second
	// latestMemory is how long the last operation counts in Delay.Latest.
	latestMemory = 3 * time.Second
	// maxTimedWriteBytes limits a single write, so that a large value is not mistaken for a disk that hangs.
	maxTimedWriteBytes = 4 << 20
)

// Delay says how long a kind of disk operation takes.
type Delay struct {
	Current time.Duration // the age of the operation in progress, or 0
	Latest  time.Duration // the longer of Current and the last operation, if that has just ended
	Recent  time.Duration // the longest operation of about the last ten seconds, including the one in progress
}

// delayTimer measures disk operations that run one at a time. An operation within another counts as part of it.
type delayTimer struct {
	mu        sync.Mutex
	depth     int
	began     time.Time
	last      time.Duration
	longest   time.Duration
	longestAt time.Time
}

func (t *delayTimer) begin() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.depth++; t.depth == 1 {
		t.began = time.Now()
	}
}

func (t *delayTimer) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.depth--
	t.last = time.Since(t.began)
	// An operation that is nearly as long replaces the longest, so that a disk that stays slow is never forgotten.
	if t.last >= t.longest*3/4 || t.began.Sub(t.longestAt) > delayMemory {
		t.longest, t.longestAt = t.last, t.began.Add(t.last)
	}
}

func (t *delayTimer) read() (d Delay) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.depth > 0 {
		d.Current = time.Since(t.began)
	}
	if d.Latest = d.Current; time.Since(t.began)-t.last <= latestMemory {
		d.Latest = max(d.Current, t.last)
	}
	if d.Recent = d.Current; time.Since(t.longestAt) <= delayMemory {
		d.Recent = max(d.Current, t.longest)
	}
	return d
}

// SyncDelay returns how long the journal's syncs take. It never waits for the disk.
func (s *Store) SyncDelay() Delay { return s.syncer.timer.read() }

// CommitDelay returns how long the operations take for which commits and acknowledgements wait. Those are the journal's
// writes and, if the policy requires it, its syncs. It never waits for the disk.
func (s *Store) CommitDelay() Delay {
	d := s.writeTimer.read()
	if s.syncsFirst() {
		syncs := s.SyncDelay()
		d = Delay{max(d.Current, syncs.Current), max(d.Latest, syncs.Latest), max(d.Recent, syncs.Recent)}
	}
	return d
}

// writeTimed appends b to the current segment. The caller must hold s.mu.
func (s *Store) writeTimed(b []byte) error {
	for part := range slices.Chunk(b, maxTimedWriteBytes) {
		s.writeTimer.begin()
		_, err := s.file.Write(part)
		s.writeTimer.end()
		if err != nil {
			return err
		}
	}
	return nil
}
