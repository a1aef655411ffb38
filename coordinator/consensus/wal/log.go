package wal

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Options configures a Log. The zero value selects the defaults.
type Options struct {
	// SegmentSize is the size at which the log starts a new segment, in bytes.
	SegmentSize int64
}

// Log is a node's write-ahead log. It is safe for concurrent use, except that calls to Save for the same group must not
// overlap.
type Log struct {
	fs          vfs.FS
	segmentSize int64

	mu             sync.Mutex
	flushDone      sync.Cond // signalled when a flush ends
	err            error
	flushing       bool
	groups         map[uint64]*group
	recovered      map[uint64]*State // states that were read by Open and not yet returned by Load
	segments       []uint64          // the segments on disk, in order, excluding those still in pending
	staleSnapshots []string          // snapshot files to remove after the next flush

	// The end of the log, including buffered records.
	seq    uint64
	offset int64
	// The durable offset in segment seq, and the offset recorded by the last sync marker.
	durableOffset, markedOffset int64

	pending   []chunk
	queued    uint64 // total number of updates buffered so far
	synced    uint64 // number of queued updates that are durable
	truncated int64  // see Stats.Truncated

	file vfs.File // the last segment written; used only by the flush in progress
}

// chunk holds the buffered records for one segment.
type chunk struct {
	seq           uint64
	startsSegment bool
	buf           []byte
}

// Stats describes the state of a Log.
type Stats struct {
	Segments  int   // segment files on disk
	Buffered  int   // updates that are not yet durable
	Truncated int64 // bytes of a torn write that Open discarded
}

// Stats returns the log's current statistics.
func (l *Log) Stats() Stats {
	l.mu.Lock()
	defer l.mu.Unlock()
	return Stats{len(l.segments), int(l.queued - l.synced), l.truncated}
}

// Groups returns the IDs of the groups in the log, in ascending order.
func (l *Log) Groups() []uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.groups))
}

// Load returns a group's state as of Open, or an empty state for an unknown group. It may be called only once per
// group, before the group's first Save.
func (l *Log) Load(id uint64) (State, error) {
	l.mu.Lock()
	s, known := l.recovered[id], l.groups[id] != nil
	delete(l.recovered, id)
	l.mu.Unlock()
	switch {
	case s == nil && known: // Returning an empty state would lose the group's votes.
		return State{}, fmt.Errorf("%w: group %d", ErrLoaded, id)
	case s == nil:
		return State{}, nil
	case s.Snapshot.Index == 0:
		return *s, nil
	}
	data, err := readSnapshot(l.fs, id, &s.Snapshot)
	s.Snapshot.Data = data
	return *s, err
}

// Save appends an update for a group. It copies the entries' data.
func (l *Log) Save(id uint64, u Update) error {
	l.mu.Lock()
	g := l.groups[id]
	if g == nil {
		g = newGroup()
	}
	err := l.err
	if err == nil && l.groups[id] == nil && len(l.groups) >= MaxGroups {
		err = fmt.Errorf("%w: more than %d groups", ErrTooLarge, MaxGroups)
	}
	l.mu.Unlock()
	if err == nil {
		err = g.check(&u)
	}
	if err == nil && u.Snapshot != nil {
		err = writeSnapshot(l.fs, id, u.Snapshot)
	}
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return l.err
	}
	delete(l.recovered, id)
	l.bufferUpdate(id, g, &u)
	return l.flush(u.Sync)
}

// Drop durably removes a group.
func (l *Log) Drop(id uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	g := l.groups[id]
	if l.err != nil || g == nil {
		return l.err
	}
	l.retireSnapshot(id, &g.snap, nil)
	l.buffer(kindDrop, id, nil)
	delete(l.groups, id)
	delete(l.recovered, id)
	l.queued++
	return l.flush(true)
}

// bufferUpdate buffers an update, splitting it into records of bounded size. In all records but the last, the commit
// index is capped at the entries written so far.
func (l *Log) bufferUpdate(id uint64, g *group, u *Update) {
	rest := *u
	for size, i := 0, 0; i < len(rest.Entries); i++ {
		size += len(rest.Entries[i].Data) + entryOverhead
		if size < pieceSize || i+1 == len(rest.Entries) {
			continue
		}
		piece := Update{
			Snapshot: rest.Snapshot, Reset: rest.Reset, Entries: rest.Entries[:i+1], HardState: rest.HardState,
		}
		piece.HardState.Commit = min(piece.HardState.Commit, max(g.hard.Commit, rest.Entries[i].Index))
		l.bufferPiece(id, g, &piece)
		rest.Snapshot, rest.Reset = nil, false
		rest.Entries, size, i = rest.Entries[i+1:], 0, -1
	}
	l.bufferPiece(id, g, &rest)
	l.queued++
}

func (l *Log) bufferPiece(id uint64, g *group, u *Update) {
	l.buffer(kindUpdate, id, func(dst []byte) []byte { return appendUpdate(dst, u) })
	l.groups[id] = g // This must follow buffer, because a new segment's header must hold the state before the record.
	if u.Snapshot != nil {
		l.retireSnapshot(id, &g.snap, u.Snapshot)
	}
	g.apply(u, l.seq)
}

// retireSnapshot schedules a snapshot's file for removal, unless the next snapshot has the same name.
func (l *Log) retireSnapshot(id uint64, s, next *Snapshot) {
	if s.Index != 0 && (next == nil || snapshotName(id, s) != snapshotName(id, next)) {
		l.staleSnapshots = append(l.staleSnapshots, snapshotName(id, s))
	}
}

// buffer appends a record to the pending chunks, starting a new segment first if the current one is full.
func (l *Log) buffer(kind byte, id uint64, payload func([]byte) []byte) {
	if l.offset >= l.segmentSize {
		l.beginSegment()
	}
	if l.durableOffset > l.markedOffset {
		l.markedOffset = l.durableOffset
		l.write(kindSyncMarker, 0, func(dst []byte) []byte {
			return binary.LittleEndian.AppendUint64(dst, uint64(l.durableOffset))
		})
	}
	l.write(kind, id, payload)
}

// beginSegment starts the next segment and buffers its header.
func (l *Log) beginSegment() {
	l.seq++
	l.offset, l.durableOffset, l.markedOffset = 0, 0, 0
	l.pending = append(l.pending, chunk{seq: l.seq, startsSegment: true})
	l.write(kindHeader, 0, func(dst []byte) []byte { return appendHeader(dst, l.groups) })
}

func (l *Log) write(kind byte, id uint64, payload func([]byte) []byte) {
	if n := len(l.pending); n == 0 || l.pending[n-1].seq != l.seq {
		l.pending = append(l.pending, chunk{seq: l.seq})
	}
	c := &l.pending[len(l.pending)-1]
	before := len(c.buf)
	c.buf = appendRecord(c.buf, l.seq, l.offset, kind, id, payload)
	l.offset += int64(len(c.buf) - before)
}

// flush makes the buffered updates durable if wait is set or flushThreshold has been reached. If another flush is in
// progress, callers wait for it, and one of them then flushes on behalf of all the others.
func (l *Log) flush(wait bool) error {
	if n := len(l.pending); !wait && (n == 0 || n == 1 && len(l.pending[0].buf) < flushThreshold) {
		return nil
	}
	for target := l.queued; l.err == nil && l.synced < target; {
		if l.flushing {
			l.flushDone.Wait()
			continue
		}
		l.flushOnce()
	}
	return l.err
}

// flushOnce writes and syncs the pending chunks with the lock released. It then removes obsolete files, which is safe
// once the records that replace them are durable.
func (l *Log) flushOnce() {
	chunks, upTo, seq, offset := l.pending, l.queued, l.seq, l.offset
	obsolete, stale := l.obsoleteSegments(), l.staleSnapshots
	l.pending, l.staleSnapshots = nil, nil
	l.flushing = true
	l.mu.Unlock()
	err := l.writeOut(chunks)
	var removed []uint64
	if err == nil {
		removed = l.remove(obsolete, stale)
	}
	l.mu.Lock()
	l.flushing = false
	if err != nil {
		l.err = fmt.Errorf("wal: %w", err)
	} else {
		l.synced = upTo
		if seq == l.seq {
			l.durableOffset = offset
		}
		for _, c := range chunks {
			if c.startsSegment {
				l.segments = append(l.segments, c.seq)
			}
		}
		l.segments = slices.DeleteFunc(l.segments, func(s uint64) bool { return slices.Contains(removed, s) })
	}
	l.flushDone.Broadcast()
}

// obsoleteSegments returns the segments on disk whose entries are no longer needed by any group.
func (l *Log) obsoleteSegments() []uint64 {
	live := map[uint64]bool{l.seq: true}
	if n := len(l.segments); n > 0 {
		live[l.segments[n-1]] = true // Its successor is not durable yet.
	}
	for _, g := range l.groups {
		for _, s := range g.spans {
			live[s.seq] = true
		}
	}
	var obsolete []uint64
	for _, s := range l.segments {
		if !live[s] {
			obsolete = append(obsolete, s)
		}
	}
	return obsolete
}

func (l *Log) writeOut(chunks []chunk) error {
	for i := range chunks {
		c := &chunks[i]
		if c.startsSegment {
			if err := l.createSegment(c.seq); err != nil {
				return err
			}
		}
		if _, err := l.file.Write(c.buf); err != nil {
			return err
		}
		if err := l.file.Sync(); err != nil {
			return err
		}
		if c.startsSegment {
			if err := l.fs.SyncDir(); err != nil {
				return err
			}
		}
	}
	return nil
}

// createSegment creates the next segment's file and closes the previous one, which must have been synced.
func (l *Log) createSegment(seq uint64) error {
	f, err := l.fs.Create(segmentName(seq))
	if err != nil {
		return err
	}
	_ = f.Reserve(preallocateBytes) // Preallocation is best effort.
	if l.file != nil {
		if err := l.file.Close(); err != nil {
			return err
		}
	}
	l.file = f
	return nil
}

// remove deletes obsolete segments and stale snapshot files, and returns the segments that were removed. If a removal
// fails, the next flush retries it for a segment, and Open retries it for a snapshot.
func (l *Log) remove(obsolete []uint64, stale []string) []uint64 {
	var removed []uint64
	for _, s := range obsolete {
		if l.fs.Remove(segmentName(s)) == nil {
			removed = append(removed, s)
		}
	}
	for _, name := range stale {
		_ = l.fs.Remove(name)
	}
	return removed
}

// Close makes the buffered updates durable, writes a final sync marker and closes the log.
func (l *Log) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.flush(true); err != nil {
		return err
	}
	for l.flushing {
		l.flushDone.Wait()
	}
	if l.err == nil && l.durableOffset > l.markedOffset {
		l.markedOffset = l.durableOffset
		l.write(kindSyncMarker, 0, func(dst []byte) []byte {
			return binary.LittleEndian.AppendUint64(dst, uint64(l.durableOffset))
		})
		l.flushOnce()
	}
	if l.err != nil {
		return l.err
	}
	l.err = ErrClosed
	if l.file == nil {
		return nil
	}
	return l.file.Close()
}
