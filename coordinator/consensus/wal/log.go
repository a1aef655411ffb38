package wal

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Options of a log; the zero value has the defaults.
type Options struct {
	// Segment is the size at which the log begins another segment, in bytes.
	SegmentSize int64
}

// Log is a node's log. Its methods may be called from any goroutine, but there may be only one Save at a
// time for a group.
type Log struct {
	fs          vfs.FS
	segmentSize int64

	mu        sync.Mutex
	flushDone sync.Cond // a flush has ended
	err       error
	flushing  bool
	groups    map[uint64]*group
	recovered map[uint64]*State // read at open, until Load
	segments  []uint64          // on the disk, in order, without those in pending
	stale     []string          // files of snapshots to be removed with the next flush

	// The end of the log, with buffered records.
	seq    uint64
	offset int64
	// Up to where the segment seq is durable, and up to where the last mark says so.
	durable, marked int64

	pending   []chunk
	queued    uint64 // how many updates were buffered
	synced    uint64 // how many of these are durable
	truncated int64

	file vfs.File // of the segment that was written last; used by the flush under way
}

// chunk has the buffered records for one segment; fresh: the segment begins with it.
type chunk struct {
	seq           uint64
	startsSegment bool
	buf           []byte
}

// Stats of a log.
type Stats struct {
	Segments  int   // files
	Buffered  int   // updates that are not durable yet
	Truncated int64 // bytes of an unfinished write that open has cut off
}

// Stats returns the log's present figures.
func (l *Log) Stats() Stats {
	l.mu.Lock()
	defer l.mu.Unlock()
	return Stats{len(l.segments), int(l.queued - l.synced), l.truncated}
}

// Groups names the groups that the log knows, in order.
func (l *Log) Groups() []uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.groups))
}

// Load returns a group's state as of the opening of the log, an empty one for an unknown group. It may be
// called once, before the group's first Save.
func (l *Log) Load(id uint64) (State, error) {
	l.mu.Lock()
	s, known := l.recovered[id], l.groups[id] != nil
	delete(l.recovered, id)
	l.mu.Unlock()
	switch {
	case s == nil && known: // an empty state would forget votes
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

// Save adds an update, and copies its data.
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

// Drop removes a group, durably.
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

// add buffers an update, in records of bounded size. Those before the last one have only entries, and a
// commit index that these reach.
func (l *Log) bufferUpdate(id uint64, g *group, u *Update) {
	rest := *u
	for size, i := 0, 0; i < len(rest.Entries); i++ {
		size += len(rest.Entries[i].Data) + entryOverhead
		if size < pieceSize || i+1 == len(rest.Entries) {
			continue
		}
		piece := Update{Snapshot: rest.Snapshot, Reset: rest.Reset, Entries: rest.Entries[:i+1], HardState: rest.HardState}
		piece.HardState.Commit = min(piece.HardState.Commit, max(g.hard.Commit, rest.Entries[i].Index))
		l.bufferPiece(id, g, &piece)
		rest.Snapshot, rest.Reset = nil, false
		rest.Entries, size, i = rest.Entries[i+1:], 0, -1
	}
	l.bufferPiece(id, g, &rest)
	l.queued++
}

func (l *Log) bufferPiece(id uint64, g *group, u *Update) {
	l.buffer(kindUpdate, id, func(to []byte) []byte { return appendUpdate(to, u) })
	l.groups[id] = g // after its records, as a header has the state before it
	if u.Snapshot != nil {
		l.retireSnapshot(id, &g.snap, u.Snapshot)
	}
	g.apply(u, l.seq)
}

// retire lists the file of a snapshot for removal, unless the next snapshot has the same name.
func (l *Log) retireSnapshot(id uint64, s, next *Snapshot) {
	if s.Index != 0 && (next == nil || snapshotName(id, s) != snapshotName(id, next)) {
		l.stale = append(l.stale, snapshotName(id, s))
	}
}

// buffer appends a record to the pending chunks. If the segment is full it begins the next one.
func (l *Log) buffer(kind byte, id uint64, payload func([]byte) []byte) {
	if l.offset >= l.segmentSize {
		l.beginSegment()
	}
	if l.durable > l.marked {
		l.marked = l.durable
		l.write(kindSyncMarker, 0, func(to []byte) []byte { return binary.LittleEndian.AppendUint64(to, uint64(l.durable)) })
	}
	l.write(kind, id, payload)
}

// begin begins the next segment, with its header.
func (l *Log) beginSegment() {
	l.seq++
	l.offset, l.durable, l.marked = 0, 0, 0
	l.pending = append(l.pending, chunk{seq: l.seq, startsSegment: true})
	l.write(kindHeader, 0, func(to []byte) []byte { return appendHeader(to, l.groups) })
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

// flush makes the buffered updates durable, if wait is set or there are flushAt bytes of them. While another
// flush is under way, callers wait for its end. Then one of them writes the updates of all.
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

// flushOnce writes and syncs the pending chunks, without the lock. Then it removes files that are not needed any
// more, as the records that say so are durable.
func (l *Log) flushOnce() {
	chunks, upTo, seq, offset := l.pending, l.queued, l.seq, l.offset
	obsolete, stale := l.obsoleteSegments(), l.stale
	l.pending, l.stale = nil, nil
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
			l.durable = offset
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

// dead returns the segments on the disk without entries that a group needs.
func (l *Log) obsoleteSegments() []uint64 {
	live := map[uint64]bool{l.seq: true}
	if n := len(l.segments); n > 0 {
		live[l.segments[n-1]] = true // the next one is not durable yet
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

// open opens the next segment's file for writing, after a sync of the last one.
func (l *Log) createSegment(seq uint64) error {
	f, err := l.fs.Create(segmentName(seq))
	if err != nil {
		return err
	}
	_ = f.Reserve(preallocateBytes) // else it may fail later
	if l.file != nil {
		if err := l.file.Close(); err != nil {
			return err
		}
	}
	l.file = f
	return nil
}

// remove removes files, and returns the segments that are gone. It is tried again for others: for segments by the
// next flush, for snapshots at open.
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

// Close makes the buffered updates durable, and writes a mark.
func (l *Log) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.flush(true); err != nil {
		return err
	}
	for l.flushing {
		l.flushDone.Wait()
	}
	if l.err == nil && l.durable > l.marked {
		l.marked = l.durable
		l.write(kindSyncMarker, 0, func(to []byte) []byte { return binary.LittleEndian.AppendUint64(to, uint64(l.durable)) })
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
