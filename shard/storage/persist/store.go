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

// Policy determines when the log is synced, like Redis's appendfsync.
type Policy int32

const (
	// EverySecond syncs once per second. A power loss can lose up to two seconds of writes; a process crash loses
	// nothing.
	EverySecond Policy = iota
	// Always syncs before a change is acknowledged or otherwise becomes visible outside the node.
	Always
	// Never leaves syncing to the operating system.
	Never
)

const (
	// segmentBytes is the default size at which the log starts a new segment.
	segmentBytes = 64 << 20
	// The store preallocates reserveBytes of disk space whenever less than reserveBelow remains. If that fails, new
	// writes are rejected while there is still space for the writes in progress.
	reserveBytes = 16 << 20
	reserveBelow = 8 << 20
	// maxReusedBufferBytes is the largest frame buffer that is kept for reuse.
	maxReusedBufferBytes = 2 << 20
)

// Options configures a Store.
type Options struct {
	FS vfs.FS
	// Log is the log that the store persists. It must not have been used yet.
	Log    *changelog.Log
	Makers *keyspace.Makers
	Logger *slog.Logger
	Policy Policy
	// Progress, if not nil, is called several times per second with the number of bytes that Open has read. It must not
	// block.
	Progress func(done int64)
	// Full, if not nil, is called when the disk stops accepting the log, and again when it recovers; see Store.Full. In
	// between, writes must be rejected before they are executed. Full must not block.
	Full func(full bool)
	// AwaitRecoveryPoint, if not nil, blocks until the log written so far is covered by a recovery point, so that
	// Truncate will never be called with an earlier position.
	AwaitRecoveryPoint func(context.Context) error
	// PromotedData, if not nil, returns the replica data that this node held when it was promoted to primary of a
	// shard. epoch is the shard's epoch before the promotion. The result is nil if that data is lost. Open calls
	// PromotedData if the process died before CheckpointPromoted finished.
	PromotedData func(shard int, epoch uint64) *keyspace.Keyspace
	// KeepHandedOff makes Open fill in replay.State.HandedOff.
	KeepHandedOff bool
	// SegmentSize is the size in bytes at which the log starts a new segment. Zero means segmentBytes.
	SegmentSize int64
}

// Store writes a node's log and the checkpoints of its shards to disk.
type Store struct {
	opts        Options
	log         *changelog.Log
	reader      *changelog.Reader
	policy      atomic.Int32
	full        atomic.Bool // the disk cannot accept the log at the moment
	syncer      syncer
	checkpoints checkpointState
	bounds      logBounds // guarded by syncer.syncMu

	mu       sync.Mutex
	segments []segment // the last one is being written
	file     vfs.File
	reserved int64  // size up to which the last segment is preallocated
	end      uint64 // position up to which the log has been written
	buf      []byte
	failed   writeFailure
}

// segment is one file of the log.
type segment struct {
	start uint64
	size  int64
}

func (s segment) name() string { return fmt.Sprintf("%016x.log", s.start) }

// Full reports whether the disk is out of space or a write or sync has failed. If so, writes must be rejected before
// they are executed.
func (s *Store) Full() bool { return s.full.Load() }

// SetPolicy changes the sync policy.
func (s *Store) SetPolicy(p Policy) {
	s.policy.Store(int32(p))
	s.syncer.wake()
}

// start creates a Store that continues the log at position end, and starts writing.
func start(opts Options, id uint64, segments []segment, end uint64) (*Store, error) {
	opts.SegmentSize = cmp.Or(opts.SegmentSize, segmentBytes)
	s := &Store{opts: opts, log: opts.Log, segments: segments, end: end}
	s.policy.Store(int32(opts.Policy))
	if err := s.startSegment(); err != nil {
		return nil, err
	}
	if err := opts.FS.SyncDir(); err != nil {
		return nil, err
	}
	s.bounds = logBounds{directory: id, start: s.segments[0].start}
	s.log.StartAt(end)
	s.syncer.start(s, end)
	s.reader = s.log.AddReader(s.consume)
	return s, nil
}

// SwitchDirectory moves the store to another directory, which must be empty, and closes the files in the old directory.
// The node must not have held any shard yet. SwitchDirectory returns the new directory's ID; see Restored.ID.
func (s *Store) SwitchDirectory(fs vfs.FS) (id uint64, err error) {
	if id, err = loadOrCreateID(fs, nil); err != nil {
		return 0, err
	}
	if err := s.Sync(); err != nil {
		return 0, err
	}
	s.syncer.syncMu.Lock()
	defer s.syncer.syncMu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.opts.FS, s.segments = fs, nil
	if err := s.startSegment(); err != nil {
		return 0, err
	}
	if err := fs.SyncDir(); err != nil {
		return 0, err
	}
	s.bounds = logBounds{directory: id, start: s.end}
	return id, nil
}

// startSegment starts a new segment. The caller must hold s.mu if s is already shared.
func (s *Store) startSegment() error {
	next := segment{start: s.end}
	f, err := s.opts.FS.Create(next.name())
	if err != nil {
		return err
	}
	if _, err := f.Write([]byte(logMagic)); err != nil {
		_ = f.Close()
		_ = s.opts.FS.Remove(next.name())
		return err
	}
	if s.file != nil {
		s.syncer.retire(s.file)
	}
	if n := len(s.segments); n > 0 && s.segments[n-1].start == next.start { // the previous segment had no records
		s.segments = s.segments[:n-1]
	}
	next.size = int64(magicBytes)
	s.segments, s.file, s.reserved = append(s.segments, next), f, 0
	s.reserve()
	return nil
}

// reserve preallocates space for upcoming writes. The caller must hold s.mu.
func (s *Store) reserve() {
	last := &s.segments[len(s.segments)-1]
	hasSpace := s.reserved-last.size >= reserveBelow
	if s.failed.err != nil || s.syncer.syncFailed() || hasSpace && !s.full.Load() {
		return
	}
	var err error
	if !hasSpace {
		if err = s.file.Reserve(reserveBytes); err == nil {
			s.reserved = last.size + reserveBytes
		}
	}
	if err != nil && !s.full.Load() {
		s.opts.Logger.Warn("no disk space for the log; rejecting writes until space is freed", "error", err)
	} else if err == nil && s.full.Load() {
		s.opts.Logger.Warn("log disk is writable again; accepting writes")
	}
	s.setFull(err != nil)
}

func (s *Store) setFull(full bool) {
	if s.full.Swap(full) != full && s.opts.Full != nil {
		s.opts.Full(full)
	}
}

// consume writes records to the current segment. It is the callback of the store's changelog.Reader, so it runs on
// event loops.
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

// commitWritten commits the log up to the written position or, if the policy requires a sync first, wakes the syncer.
// It commits nothing until the store has recovered from a failed sync.
func (s *Store) commitWritten(r *changelog.Reader) {
	switch {
	case Policy(s.policy.Load()) == Always:
		s.syncer.wake()
	case !s.syncer.syncFailed():
		r.Commit(s.end)
	}
}

// write writes records as one frame. The caller must hold s.mu.
func (s *Store) write(records []byte, end uint64) error {
	last := &s.segments[len(s.segments)-1]
	if last.size >= s.opts.SegmentSize {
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

// Close writes the remaining records, syncs them and closes the store. The shards must no longer be changing.
func (s *Store) Close() error {
	s.log.Flush()
	s.syncer.stop()
	s.reader.Close()
	s.syncer.syncMu.Lock()
	s.extendBounds(s.syncer.durable.Load())
	s.syncer.syncMu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed.err != nil {
		return s.failed.err
	}
	if err := s.writeCloseMarker(); err != nil {
		return err
	}
	last := s.segments[len(s.segments)-1]
	return s.opts.FS.Truncate(last.name(), last.size) // releases the preallocated space
}

// writeCloseMarker writes an empty frame that declares the whole log durable, and closes the file. The marker ensures
// that later corruption of the last records is not mistaken for a torn write. It is omitted if the log is not in fact
// durable.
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

// Bytes returns the size of the log on disk.
func (s *Store) Bytes() (size int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, seg := range s.segments {
		size += seg.size
	}
	return size
}

// rotate starts a new segment, unless the current segment is empty and no sync has failed. It returns the starting
// position of the last segment.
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

// removeSegments removes the segments that contain no records after upTo. The last segment is never removed.
func (s *Store) removeSegments(upTo uint64) error {
	s.mu.Lock()
	n := 0
	for n < len(s.segments)-1 && s.segments[n+1].start <= upTo {
		n++
	}
	old, first := slices.Clone(s.segments[:n]), s.segments[n]
	s.mu.Unlock()
	if err := s.shrinkBounds(first.start); err != nil {
		return err
	}
	for _, seg := range old { // oldest first, so that an interruption leaves no gap
		if err := s.opts.FS.Remove(seg.name()); err != nil {
			return err
		}
		s.mu.Lock()
		s.segments = s.segments[1:]
		s.mu.Unlock()
	}
	return s.opts.FS.SyncDir()
}
