package persist

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
)

// A replica that has been away catches up from its primary's journal. Checkpoint rounds therefore keep the segments
// that such a replica needs, as long as those stay within a limit.

const (
	// RetainNothing is the argument of Store.RetainLog while no replica needs the journal.
	RetainNothing = math.MaxUint64
	// minRetainedBytes is the size up to which a journal is kept for a replica, unless the checkpoints are larger. A
	// journal that exceeds both takes longer to read than a full sync does.
	minRetainedBytes = 1 << 30
	// readBatchBytes is how many bytes of records Store.ReadLog collects before it passes them on.
	readBatchBytes = 256 << 10
)

// ErrNotRetained means that the journal cannot supply some of the requested records.
var ErrNotRetained = errors.New("the journal no longer has those records")

// RetainLog asks checkpoint rounds to keep the node's own log after position. It replaces the previous request, and
// does not block.
func (s *Store) RetainLog(position uint64) { s.retained.Store(position) }

// retainedOffset returns the offset from which the journal is kept for RetainLog, or math.MaxUint64 if it is not. The
// journal may take at most half of the space that the next checkpoints would leave, so that it never fills the disk.
func (s *Store) retainedOffset() uint64 {
	seg, ok := s.segmentAfter(s.retained.Load())
	if !ok {
		return math.MaxUint64
	}
	size, checkpoints := int64(s.Offset()-seg.start), s.Stats().Bytes
	limit := max(minRetainedBytes, checkpoints)
	if s.opts.AvailableBytes != nil {
		limit = min(limit, s.opts.AvailableBytes()-checkpoints)
	}
	if size > limit {
		return math.MaxUint64
	}
	return seg.start
}

// segmentAfter returns the segment in which the node's own log continues after position. ok is false if the log has not
// reached that position, or if the journal lacks some of the later records.
func (s *Store) segmentAfter(position uint64) (seg segment, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if position > s.position || position < s.readableFrom || s.failure() != nil {
		return segment{}, false
	}
	for _, seg := range slices.Backward(s.segments) {
		if seg.position <= position {
			return seg, true
		}
	}
	return segment{}, false
}

// LogStart returns the position after which the journal has the node's own log.
func (s *Store) LogStart() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(s.segments[0].position, s.readableFrom)
}

// HasLog reports whether the journal has all records of the node's own log after position.
func (s *Store) HasLog(position uint64) bool {
	_, ok := s.segmentAfter(position)
	return ok
}

// ReadLog passes the node's own log after position to consume, in order, until it has caught up with the writes.
// position must be the end of a record, and no later record may have been rolled back. consume receives whole records,
// which are valid only during the call, and the position at their end. It may block.
//
// The error comes from consume, or wraps ErrNotRetained. After the latter, HasLog is false for the unread records.
func (s *Store) ReadLog(position uint64, consume func(records []byte, end uint64) error) error {
	r := logReader{store: s, position: position}
	defer r.closeSegment()
	for {
		// Entries up to this position are complete, whereas later ones may be half written.
		s.mu.Lock()
		written := s.position
		s.mu.Unlock()
		isLast := written <= r.position+readBatchBytes
		for r.position < written {
			if err := r.readBatch(written); err != nil {
				s.mu.Lock()
				s.readableFrom = max(s.readableFrom, written)
				s.mu.Unlock()
				return fmt.Errorf("%w: %w", ErrNotRetained, err)
			}
			if err := consume(r.batch, r.position); err != nil {
				return err
			}
		}
		if isLast {
			return nil
		}
	}
}

// logReader reads the records of the node's own log from the journal.
type logReader struct {
	store    *Store
	frames   *frameReader // nil while no segment is open
	segment  string       // the name of the last segment that was opened
	batch    []byte       // the records from the last call to readBatch
	position uint64       // the end of those records
}

// readBatch reads about readBatchBytes of records, but none beyond the position limit.
func (r *logReader) readBatch(limit uint64) error {
	for r.batch = r.batch[:0]; r.position < limit && len(r.batch) < readBatchBytes; {
		e, err := r.nextEntry()
		switch {
		case err != nil:
			return err
		case e.Log != OwnLog || e.Kind != Records || e.Position <= r.position:
		case e.start() > r.position:
			return fmt.Errorf("the log has a gap after position %d", r.position)
		default:
			r.batch, r.position = append(r.batch, e.Payload[r.position-e.start():]...), e.Position
		}
	}
	return nil
}

// nextEntry returns the journal's next entry, which must have been written completely.
func (r *logReader) nextEntry() (Entry, error) {
	for {
		if r.frames != nil {
			frame, err := r.frames.next()
			if e, ok := parseEntry(frame.Body); ok {
				return e, nil
			}
			if !r.frames.atEnd {
				return Entry{}, cmp.Or(err, errEntry)
			}
		}
		if err := r.openSegment(); err != nil {
			return Entry{}, err
		}
	}
}

// openSegment opens the segment with the record after r.position.
func (r *logReader) openSegment() error {
	r.closeSegment()
	seg, ok := r.store.segmentAfter(r.position)
	if !ok || seg.name() == r.segment {
		return fmt.Errorf("no segment continues the log after position %d", r.position)
	}
	r.segment = seg.name()
	file, err := r.store.opts.FS.Open(r.segment)
	if err == nil {
		r.frames, err = newFrameReader(r.segment, journalMagic, file)
	}
	return err
}

func (r *logReader) closeSegment() {
	if r.frames != nil {
		_ = r.frames.close() // The file was only read.
		r.frames = nil
	}
}
