package persist

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/syncutil"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Policy determines when the journal is synced, like Redis's appendfsync.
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
	// segmentBytes is the default size at which the journal starts a new segment.
	segmentBytes = 64 << 20
	// The store preallocates reserveBytes of disk space whenever less than reserveBelow remains. If that fails, new
	// writes are rejected while there is still space for the writes in progress.
	reserveBytes = 16 << 20
	reserveBelow = 8 << 20
	// reserveForOwnLog is the part of the preallocated space that replicas may not use.
	reserveForOwnLog = reserveBelow / 2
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
	// BootID identifies the current boot of the machine. If it is set, the store syncs every write until Admit is
	// called. If it is empty, the store cannot notice that it has lost its tail.
	BootID string
	// Progress, if not nil, is called with the size in bytes of each part of a file that Open has read, from several
	// goroutines. Open reads the last segments twice. It must not block. If it returns an error, so does Open.
	Progress func(bytes int64) error
	// Full, if not nil, is called when the disk stops accepting the log, and again when it recovers; see Store.Full. In
	// between, writes must be rejected before they are executed. Full must not block.
	Full func(full bool)
	// AwaitRecoveryPoint, if not nil, blocks until the log written so far is covered by a recovery point, so that
	// Limits will never name an earlier position.
	AwaitRecoveryPoint func(context.Context) error
	// RestoreDirectory, if not nil, is called before a damaged store is rebuilt. It must recreate the directory of FS
	// if that has been deleted.
	RestoreDirectory func() error
	// Limits makes Open roll logs back permanently, each to the given position, which must be the end of a record.
	// New records of the node's own log still get positions after those that were discarded.
	Limits map[topology.IncarnationID]uint64
	// KeepTornWrite makes Open fail with ErrTornWrite instead of truncating the journal.
	KeepTornWrite bool
	// AvailableBytes, if not nil, returns the free space on the disk of FS.
	AvailableBytes func() int64
	// SegmentSize is the size in bytes at which the journal starts a new segment. Zero means segmentBytes.
	SegmentSize int64
}

// Store writes a node's journal and the checkpoints of its shards to disk.
type Store struct {
	opts        Options
	log         *changelog.Log
	reader      *changelog.Reader
	policy      atomic.Int32
	full        atomic.Bool   // the disk cannot accept the log at the moment
	retained    atomic.Uint64 // see RetainLog
	syncer      syncer
	checkpoints checkpointState
	condition   conditionFile
	writeTimer  delayTimer    // measures the disk operations under mu
	bounds      journalBounds // guarded by syncer.syncMu
	identity    io.ReadCloser // the open identity file, guarded by syncer.syncMu; see Verify

	mu       syncutil.LongMutex // held during writes
	segments []segment          // the last one is being written
	file     vfs.File
	reserved int64  // size up to which the last segment is preallocated
	end      uint64 // offset up to which the journal has been written
	openedAt uint64 // the value of end when the store was opened
	position uint64 // position up to which the node's own log has been written
	buf      []byte
	failed   writeFailure
	// doubtsSpace is set from a failure to start a segment until a preallocation succeeds. A full disk is then reported
	// at once, while the preallocated space still allows a switchover.
	doubtsSpace bool
	// readableFrom is the position after the last part of the node's own log that has been found missing or unreadable.
	readableFrom uint64
}

// segment is one file of the journal.
type segment struct {
	start    uint64
	size     int64
	position uint64 // where the node's own log ended when the segment began
	// arrivals lists the arrivals that this Store has started in the segment, each with the position of its start.
	arrivals []Arrival
}

const segmentPattern = "%016x.log"

func (s segment) name() string { return fmt.Sprintf(segmentPattern, s.start) }

// Full reports whether the disk is out of space or a write or sync has failed. If so, writes must be rejected before
// they are executed.
func (s *Store) Full() bool { return s.full.Load() }

// Policy returns the sync policy.
func (s *Store) Policy() Policy { return Policy(s.policy.Load()) }

// SetPolicy changes the sync policy.
func (s *Store) SetPolicy(p Policy) {
	s.policy.Store(int32(p))
	s.syncer.wake()
}

// start creates a Store that continues the journal that l has read, and starts writing.
func start(l *loader, id uint64) (*Store, error) {
	opts := l.opts
	opts.SegmentSize = cmp.Or(opts.SegmentSize, segmentBytes)
	s := &Store{opts: opts, log: opts.Log, segments: l.segments, end: l.end, openedAt: l.end, position: l.position}
	s.checkpoints.owed, s.checkpoints.stats.Bytes = len(l.rollbacks) > 0, l.checkpointBytes
	s.readableFrom = l.readableFrom
	s.retained.Store(RetainNothing)
	s.policy.Store(int32(opts.Policy))
	s.condition.reset(l.conditionText, opts.BootID)
	if err := s.startSegment(); err != nil {
		return nil, err
	}
	if err := opts.FS.SyncDir(); err != nil {
		return nil, err
	}
	if err := s.openIdentity(); err != nil {
		return nil, err
	}
	s.checkpoints.needed = &neededFiles{}
	for _, c := range l.checkpoints { // iteration order does not matter
		s.checkpoints.needed.checkpoints = append(s.checkpoints.needed.checkpoints, c.name())
	}
	s.bounds = journalBounds{directory: id, start: s.segments[0].start}
	s.log.StartAt(s.position)
	s.reader = s.log.AddReader(s.consume)
	s.syncer.start(s)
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
	s.condition.mu.Lock()
	defer s.condition.mu.Unlock()
	s.condition.reset("", s.opts.BootID)
	s.syncer.syncMu.Lock()
	defer s.syncer.syncMu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.opts.FS, s.segments = fs, nil
	if err := s.startSegment(); err != nil {
		return 0, err
	}
	if err := cmp.Or(fs.SyncDir(), s.openIdentity()); err != nil {
		return 0, err
	}
	s.checkpoints.setNeeded(&neededFiles{})
	s.bounds = journalBounds{directory: id, start: s.end}
	return id, s.write(s.positionEntry()) // Replicas will expect the log to reach this position.
}

// startSegment starts a new segment. The caller must hold s.mu if s is already shared.
func (s *Store) startSegment() error {
	s.writeTimer.begin()
	defer s.writeTimer.end()
	next := segment{start: s.end, position: s.position}
	f, err := s.opts.FS.Create(next.name())
	if err != nil {
		return err
	}
	if _, err := f.Write([]byte(journalMagic)); err != nil {
		_ = f.Close()
		_ = s.opts.FS.Remove(next.name())
		return err
	}
	if s.file != nil {
		s.syncer.retire(s.file)
	}
	if n := len(s.segments); n > 0 && s.segments[n-1].start == next.start { // the previous segment was empty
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
	hasSpace := s.reserved-last.size >= reserveBelow && !s.doubtsSpace
	if s.failed.err != nil || s.Damaged() || hasSpace && !s.full.Load() {
		return
	}
	var err error
	if !hasSpace {
		s.writeTimer.begin()
		defer s.writeTimer.end()
		if err = s.file.Reserve(reserveBytes); err == nil {
			s.reserved, s.doubtsSpace = last.size+reserveBytes, false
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
	if s.writeOrBuffer(Entry{Kind: Records, Log: OwnLog, Position: end, Payload: records}) {
		s.commitWritten(r)
	}
}

// writeOrBuffer writes entries and returns true, or keeps them until the disk accepts them. The caller must hold s.mu.
func (s *Store) writeOrBuffer(entries ...Entry) (written bool) {
	if s.failed.err == nil {
		err := s.write(entries...)
		if err == nil {
			return true
		}
		s.failed.startRetrying(s, err)
	}
	for _, e := range entries {
		s.failed.buffer(e)
	}
	return false
}

// Offset returns the offset after the last entry, which may still be buffered.
func (s *Store) Offset() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.end + s.failed.bytes
}

// commitWritten commits the log up to the written position or, if the policy requires a sync first, wakes the syncer.
// It commits nothing while the store is damaged.
func (s *Store) commitWritten(r *changelog.Reader) {
	switch {
	case s.syncsFirst():
		s.syncer.wake()
	case !s.Damaged():
		r.Commit(s.position)
	}
}

// write writes entries to the current segment. The caller must hold s.mu.
func (s *Store) write(entries ...Entry) error {
	last := &s.segments[len(s.segments)-1]
	if last.size >= s.opts.SegmentSize {
		if err := s.startSegment(); err != nil {
			return err
		}
		last = &s.segments[len(s.segments)-1]
	}
	// A frame that claimed more would make a torn write look like corruption (storage.md, invariant 4).
	if invariants.Enabled && s.syncer.durable.Load() > s.end {
		panic(fmt.Sprintf("persist: the journal ends at %d, but is durable up to %d", s.end, s.syncer.durable.Load()))
	}
	position := s.position
	s.buf = s.buf[:0]
	for i := range entries {
		e := &entries[i]
		s.buf = e.appendFrame(s.buf, s.end+uint64(len(s.buf)), s.syncer.durable.Load())
		if e.Kind == Records && e.Log == OwnLog {
			position = e.Position
		}
	}
	if err := s.writeTimed(s.buf); err != nil {
		return err
	}
	for i := range entries {
		last.noteArrivals(&entries[i])
	}
	last.size += int64(len(s.buf))
	s.end, s.position = s.end+uint64(len(s.buf)), position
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
	s.condition.mu.Lock()
	s.condition.admitted = false // The syncer therefore removes the condition file after its last sync.
	s.condition.mu.Unlock()
	s.syncer.stop()
	s.reader.Close()
	s.syncer.syncMu.Lock()
	s.extendBounds(s.syncer.durable.Load())
	_ = s.identity.Close() // It was only read.
	s.syncer.syncMu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.failure(); err != nil {
		closeAll(append(s.syncer.takeRetired(), s.file))
		return err
	}
	if err := s.writeCloseMarker(); err != nil {
		return err
	}
	last := s.segments[len(s.segments)-1]
	return s.opts.FS.Truncate(last.name(), last.size) // releases the preallocated space
}

// writeCloseMarker writes an entry that declares the whole journal durable, and closes the file. The marker ensures
// that later corruption of the last records is not mistaken for a torn write. It is omitted if the journal is not in
// fact durable. It is also omitted if nothing has been written since Open, because an older copy of the store is
// recognized by its length, and must not grow while it waits to be admitted.
func (s *Store) writeCloseMarker() error {
	if s.syncer.durable.Load() != s.end || s.end == s.openedAt {
		return s.file.Close()
	}
	err := s.write(s.positionEntry())
	if err == nil {
		err = s.file.Sync()
	}
	return errors.Join(err, s.file.Close())
}

// positionEntry returns an entry that states the position of the node's own log. The caller must hold s.mu.
func (s *Store) positionEntry() Entry {
	return Entry{Kind: Records, Log: OwnLog, Position: s.position}
}

// Bytes returns the size of the journal on disk.
func (s *Store) Bytes() (size int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, seg := range s.segments {
		size += seg.size
	}
	return size
}

// rotate starts a new segment, unless the current segment is empty and the store is not damaged. It returns the
// starting offset of the last segment. That states the log's position, so the earlier ones are not needed for it.
func (s *Store) rotate() (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed.err != nil {
		return 0, s.failed.err
	}
	start := s.end
	if s.segments[len(s.segments)-1].start != start || s.Damaged() {
		if err := s.startSegment(); err != nil {
			s.doubtsSpace = true
			s.reserve()
			return 0, err
		}
	}
	s.writeOrBuffer(s.positionEntry())
	return start, s.failed.err
}

// removeSegments removes the segments that end at or before the offset upTo. The last segment is never removed.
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
	if invariants.Enabled {
		s.assertBounds() // storage.md, invariant 7
	}
	return s.opts.FS.SyncDir()
}
