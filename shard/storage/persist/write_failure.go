package persist

import (
	"slices"
	"time"
)

// retryInterval is the time between retries of a failed write.
const retryInterval = 200 * time.Millisecond

// writeFailure buffers the records that could not be written. Their changes are not acknowledged until the disk accepts
// them. The buffer stays small, because the node stops reading from the affected clients and rejects new writes.
type writeFailure struct {
	err     error // nil if no write has failed
	records []unwrittenBatch
}

type unwrittenBatch struct {
	records []byte
	end     uint64
}

func (f *writeFailure) buffer(records []byte, end uint64) {
	f.records = append(f.records, unwrittenBatch{slices.Clone(records), end})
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
	return s.failed.err != nil || s.syncer.syncFailed()
}

// retry writes the buffered records and reports whether all of them were written.
func (s *Store) retry() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := s.segments[len(s.segments)-1]
	if err := s.opts.FS.Truncate(last.name(), last.size); err != nil { // drop any partially written frame
		s.failed.err = err
		return false
	}
	file, err := s.opts.FS.Append(last.name())
	if err != nil {
		s.failed.err = err
		return false
	}
	s.syncer.retire(s.file)
	s.file, s.reserved = file, 0
	for len(s.failed.records) > 0 {
		w := s.failed.records[0]
		if err := s.write(w.records, w.end); err != nil {
			s.failed.err = err
			return false
		}
		s.failed.records = s.failed.records[1:]
	}
	s.failed = writeFailure{}
	s.reserve()
	s.commitWritten(s.reader)
	return true
}
