package persist

import (
	"slices"
	"time"
)

// retryEvery is how often a write is tried again that has failed.
const retryInterval = 200 * time.Millisecond

// failed has what could not be written. It is kept in memory, and nobody hears of these changes, until the disk takes
// it. There is little of it: clients with a part in it are not read, and writes are refused.
type writeFailure struct {
	err     error // nil: nothing has failed
	records []unwritten
}

type unwritten struct {
	records []byte
	end     uint64
}

func (f *writeFailure) buffer(records []byte, end uint64) {
	f.records = append(f.records, unwritten{slices.Clone(records), end})
}

// begin begins to try again.
func (f *writeFailure) startRetrying(s *Store, err error) {
	f.err = err
	s.setFull(true)
	s.o.Logger.Error("the log cannot be written to the disk: writes wait, and new ones are refused, until it can", "error", err)
	if s.o.Driver != nil {
		return
	}
	go func() {
		ticker := time.NewTicker(retryInterval)
		defer ticker.Stop()
		for {
			select {
			case <-s.syncer.quit:
				return
			case <-ticker.C:
				if s.retry() {
					s.o.Logger.Warn("the log can be written again: nothing was lost")
					return
				}
			}
		}
	}()
}

// retry writes what could not be written, and tells whether that was all.
func (s *Store) retry() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := s.segments[len(s.segments)-1]
	if err := s.o.FS.Truncate(last.name(), last.size); err != nil { // part of a frame may be there
		s.failed.err = err
		return false
	}
	file, err := s.o.FS.Append(last.name())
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
