package persist

import (
	"errors"
	"io/fs"
	"slices"
	"time"
)

// retryInterval is the time between retries of a failed write.
const retryInterval = 200 * time.Millisecond

// writeFailure buffers the entries that could not be written. Their changes are not acknowledged until the disk accepts
// them. The buffer stays small, because the node stops reading from the affected clients and rejects new writes.
type writeFailure struct {
	err     error // nil if no write has failed
	entries []Entry
	bytes   uint64 // what the entries will add to the journal
}

func (f *writeFailure) buffer(e Entry) {
	e.Payload = slices.Clone(e.Payload)
	f.entries, f.bytes = append(f.entries, e), f.bytes+e.size()
}

// startRetrying records a failed write and starts retrying it in the background.
func (f *writeFailure) startRetrying(s *Store, err error) {
	f.err = err
	s.setFull(true)
	s.opts.Logger.Error("log write failed; delaying pending writes and rejecting new ones", "error", err)
	go func() {
		ticker := time.NewTicker(retryInterval)
		defer ticker.Stop()
		for {
			select {
			case <-s.syncer.quit:
				return
			case <-ticker.C:
				if s.retry() {
					s.opts.Logger.Warn("log writes resumed; no data was lost")
					return
				}
			}
		}
	}()
}

// Failed reports whether a write or a sync has failed. If so, the log commits nothing until the store has recovered.
func (s *Store) Failed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failure() != nil
}

// failure returns the error from which the store has yet to recover, or nil. The caller must hold s.mu.
func (s *Store) failure() error {
	if s.failed.err == nil && s.Damaged() {
		return ErrDamaged
	}
	return s.failed.err
}

// reopenSegment prepares the journal for the write that follows a failed one. The caller must hold s.mu.
func (s *Store) reopenSegment() error {
	last := s.segments[len(s.segments)-1]
	err := s.opts.FS.Truncate(last.name(), last.size) // drop any partially written frame
	if errors.Is(err, fs.ErrNotExist) && s.Damaged() {
		return s.startSegment()
	} else if err != nil {
		return err
	}
	file, err := s.opts.FS.Append(last.name())
	if err != nil {
		return err
	}
	s.syncer.retire(s.file)
	s.file, s.reserved = file, 0
	return nil
}

// retry writes the buffered entries and reports whether all of them were written.
func (s *Store) retry() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.reopenSegment(); err != nil {
		s.failed.err = err
		return false
	}
	for len(s.failed.entries) > 0 {
		e := s.failed.entries[0]
		if err := s.write(e); err != nil {
			s.failed.err = err
			return false
		}
		s.failed.entries, s.failed.bytes = s.failed.entries[1:], s.failed.bytes-e.size()
	}
	s.failed = writeFailure{}
	s.reserve()
	s.commitWritten(s.reader)
	return true
}
