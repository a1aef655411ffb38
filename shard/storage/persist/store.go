package persist

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Policy tells when the log is made durable, as Redis's appendfsync does.
type Policy int32

const (
	// EverySecond: once a second. After a loss of power up to two seconds may be missing, after that of the
	// process nothing.
	EverySecond Policy = iota
	// Always: before anybody hears of a change.
	Always
	// Never: when the system does it.
	Never
)

const (
	// segmentBytes is the size at which the log begins another segment.
	segmentBytes = 64 << 20
	// reserveBytes is how much room on the disk is reserved at a time, and reserveBelow with how much of it left the
	// next part is. If there is none, writes are refused while what is under way still has room.
	reserveBytes = 16 << 20
	reserveBelow = 8 << 20
	// keptBuffer is how much memory for frames is kept.
	maxReusedBufferBytes = 2 << 20
)

// Options of a Store.
type Options struct {
	FS vfs.FS
	// Log is the log that the store writes. It must not have been used.
	Log    *changelog.Log
	Makers *keyspace.Makers
	Logger *slog.Logger
	Policy Policy
	// Progress, if not nil, is told how many bytes Open has read, some times a second. It must not block.
	Progress func(done int64)
	// Outcomes, if not nil, returns the sagas that have committed on this node and may still be asked for.
	Outcomes func() []changelog.Saga
	// Full, if not nil, is called when the disk has no room for the log, and when it has some again: writes are to be refused
	// meanwhile, before they are executed. It must not block.
	Full func(full bool)
	// Outlast, if not nil, returns once Rewind will never be called with a position from before the call.
	AwaitRecoveryPoint func(context.Context) error
	// Former, if not nil, returns the data with which the node has taken a shard over that had this epoch before; nil: it is lost.
	// Open calls it if the process has ended before Secure.
	PromotedData func(shard int, epoch uint64) *keyspace.Keyspace
	// Parted makes Open return State.Parted.
	KeepHandedOff bool
	// Segment is the size at which the log begins another segment, in bytes; 0: segmentBytes.
	SegmentSize int64
	// Driver is nil but in the simulator.
	Driver Driver
}

// Store writes the log of a node's shards, and checkpoints of these.
type Store struct {
	o           Options
	log         *changelog.Log
	reader      *changelog.Reader
	policy      atomic.Int32
	full        atomic.Bool // there is no room on the disk
	syncer      syncer
	checkpoints checkpointState

	mu       sync.Mutex
	segments []segment // the last one is being written
	file     vfs.File
	reserved int64  // up to which size of the last segment there is room
	end      uint64 // position up to which the log was written
	buf      []byte
	failed   writeFailure
}

// segment is a file of the log.
type segment struct {
	start uint64
	size  int64
}

func (s segment) name() string { return fmt.Sprintf("%016x.log", s.start) }

// Full tells whether the disk has no room. Then writes must be refused before they are executed.
func (s *Store) Full() bool { return s.full.Load() }

// SetPolicy changes when the log is made durable.
func (s *Store) SetPolicy(p Policy) {
	s.policy.Store(int32(p))
	s.syncer.wake()
}

// start makes a store that goes on at a position, and starts to write.
func start(o Options, segments []segment, end uint64) (*Store, error) {
	o.SegmentSize = cmp.Or(o.SegmentSize, segmentBytes)
	s := &Store{o: o, log: o.Log, segments: segments, end: end}
	s.policy.Store(int32(o.Policy))
	if err := s.startSegment(); err != nil {
		return nil, err
	}
	if err := o.FS.SyncDir(); err != nil {
		return nil, err
	}
	s.log.StartAt(end)
	s.syncer.start(s, end)
	s.reader = s.log.AddReader(s.consume)
	return s, nil
}

// Renew goes on in another directory, which is empty, and closes the files of the last one. The node must not have had
// a shard yet. It returns the directory's number, see Restored.ID.
func (s *Store) SwitchDirectory(fs vfs.FS) (id uint64, err error) {
	if id, err = loadOrCreateID(fs, nil); err != nil {
		return 0, err
	}
	if err := s.Sync(); err != nil {
		return 0, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.o.FS, s.segments = fs, nil
	if err := s.startSegment(); err != nil {
		return 0, err
	}
	return id, fs.SyncDir()
}

// begin begins the next segment. The caller holds the mutex, if others know the store.
func (s *Store) startSegment() error {
	next := segment{start: s.end}
	f, err := s.o.FS.Create(next.name())
	if err != nil {
		return err
	}
	if _, err := f.Write([]byte(logMagic)); err != nil {
		_ = f.Close()
		_ = s.o.FS.Remove(next.name())
		return err
	}
	if s.file != nil {
		s.syncer.retire(s.file)
	}
	if n := len(s.segments); n > 0 && s.segments[n-1].start == next.start { // it had no records
		s.segments = s.segments[:n-1]
	}
	next.size = int64(magicBytes)
	s.segments, s.file, s.reserved = append(s.segments, next), f, 0
	s.reserve()
	return nil
}

// reserve reserves room for what will be written next. The caller holds the mutex.
func (s *Store) reserve() {
	last := &s.segments[len(s.segments)-1]
	enough := s.reserved-last.size >= reserveBelow
	if s.failed.err != nil || s.syncer.syncFailed() || enough && !s.full.Load() {
		return
	}
	var err error
	if !enough {
		if err = s.file.Reserve(reserveBytes); err == nil {
			s.reserved = last.size + reserveBytes
		}
	}
	if err != nil && !s.full.Load() {
		s.o.Logger.Warn("the disk has no room for the log: writes are refused until there is some", "error", err)
	} else if err == nil && s.full.Load() {
		s.o.Logger.Warn("the disk takes the log again: writes are accepted")
	}
	s.setFull(err != nil)
}

func (s *Store) setFull(full bool) {
	if s.full.Swap(full) != full && s.o.Full != nil {
		s.o.Full(full)
	}
}

// take writes records to the log. It is the changelog's reader, so event loops call it.
func (s *Store) consume(r *changelog.Reader, records []byte, end uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed.err != nil {
		s.failed.buffer(records, end)
		return
	}
	if err := s.write(records, end); err != nil {
		s.failed.startRetrying(s, err)
		s.failed.buffer(records, end)
		return
	}
	s.commitWritten(r)
}

// written says that the log is safe as far as it was written, if that is enough.
func (s *Store) commitWritten(r *changelog.Reader) {
	switch {
	case Policy(s.policy.Load()) == Always:
		s.syncer.wake()
	case !s.syncer.syncFailed():
		r.Commit(s.end)
	}
}

// write writes records as one frame. The caller holds the mutex.
func (s *Store) write(records []byte, end uint64) error {
	last := &s.segments[len(s.segments)-1]
	if last.size >= s.o.SegmentSize {
		if err := s.startSegment(); err != nil {
			return err
		}
		last = &s.segments[len(s.segments)-1]
	}
	s.buf = appendFrame(s.buf[:0], end, s.syncer.durable.Load(), records)
	_, err := s.file.Write(s.buf)
	if err != nil {
		return err
	}
	last.size += int64(len(s.buf))
	s.end = end
	if cap(s.buf) > maxReusedBufferBytes {
		s.buf = nil
	}
	if s.reserved-last.size < reserveBelow {
		s.syncer.wake()
	}
	return nil
}

// Close writes what the log still has, makes it durable and ends the store. Nothing may change any more.
func (s *Store) Close() error {
	s.log.Flush()
	s.syncer.stop(s)
	s.reader.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed.err != nil {
		return s.failed.err
	}
	if err := s.writeCloseMarker(); err != nil {
		return err
	}
	last := s.segments[len(s.segments)-1]
	return s.o.FS.Truncate(last.name(), last.size) // gives back what was reserved
}

// mark writes a frame without records, which says that the log is durable to its end, and closes the file. So damage
// of the last records does not look like an unfinished write.
func (s *Store) writeCloseMarker() error {
	if s.syncer.durable.Load() != s.end {
		return s.file.Close()
	}
	err := s.write(nil, s.end)
	if err == nil {
		err = s.file.Sync()
	}
	return errors.Join(err, s.file.Close())
}

// Bytes returns the size of the log on the disk.
func (s *Store) Bytes() (size int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range s.segments {
		size += g.size
	}
	return size
}

// cut begins another segment, unless the last one has no records, and returns its position.
func (s *Store) rotate() (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed.err != nil {
		return 0, s.failed.err
	}
	var err error
	if s.segments[len(s.segments)-1].start != s.end || s.syncer.syncFailed() {
		err = s.startSegment()
	}
	return s.end, err
}

// forget removes the segments that have only records up to a position. The last one stays.
func (s *Store) removeSegments(upTo uint64) error {
	s.mu.Lock()
	n := 0
	for n < len(s.segments)-1 && s.segments[n+1].start <= upTo {
		n++
	}
	old := slices.Clone(s.segments[:n])
	s.mu.Unlock()
	for _, g := range old { // in their order, so that no gap is left if this ends halfway
		if err := s.o.FS.Remove(g.name()); err != nil {
			return err
		}
		s.mu.Lock()
		s.segments = s.segments[1:]
		s.mu.Unlock()
	}
	return s.o.FS.SyncDir()
}
