package wal

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

const segmentSuffix = ".wal"

func segmentName(seq uint64) string { return fmt.Sprintf("%016x%s", seq, segmentSuffix) }

// Open reads the log in fs, or creates one if the directory is empty.
func Open(fs vfs.FS, o Options) (*Log, error) {
	if o.SegmentSize <= 0 {
		o.SegmentSize = DefaultSegmentSize
	}
	l := &Log{fs: fs, segmentSize: o.SegmentSize, groups: map[uint64]*group{}, recovered: map[uint64]*State{}}
	l.flushDone.L = &l.mu
	names, err := fs.List()
	if err != nil {
		return nil, fmt.Errorf("wal: %w", err)
	}
	seqs, err := segmentNumbers(names)
	if err != nil {
		return nil, err
	}
	if seqs, err = l.replay(seqs); err != nil {
		return nil, err
	}
	if err := l.start(seqs); err != nil {
		return nil, fmt.Errorf("wal: %w", err)
	}
	return l, l.removeOrphans(names)
}

func segmentNumbers(names []string) ([]uint64, error) {
	var seqs []uint64
	for _, name := range names {
		digits, ok := strings.CutSuffix(name, segmentSuffix)
		if !ok {
			continue
		}
		seq, err := strconv.ParseUint(digits, 16, 64)
		if err != nil || segmentName(seq) != name {
			return nil, corrupt("invalid segment name %s", name)
		}
		seqs = append(seqs, seq)
	}
	slices.Sort(seqs)
	return seqs, nil
}

// segmentContent is the result of reading one segment.
type segmentContent struct {
	groups       map[uint64]*group           // the groups' states at the end of the segment
	entries      map[uint64]map[uint64]Entry // the latest version of each entry, by group and index
	offset       int64                       // end of the last valid record
	markedOffset int64
}

// replay reads the segments, truncates a torn write in the newest, and reconstructs the state of every group. It
// returns the segments that remain.
func (l *Log) replay(seqs []uint64) ([]uint64, error) {
	contents := map[uint64]*segmentContent{}
	for i := len(seqs) - 1; i >= 0; i-- {
		newest := len(contents) == 0
		c, err := l.readSegment(seqs[i], newest)
		if err != nil {
			return nil, err
		}
		if c == nil { // The segment's header was never completed, so the segment holds nothing.
			seqs = seqs[:i]
			continue
		}
		contents[seqs[i]] = c
		if newest {
			l.groups, l.seq, l.offset, l.markedOffset = c.groups, seqs[i], c.offset, c.markedOffset
			l.durableOffset = c.offset
		}
	}
	for id, g := range l.groups {
		s := &State{HardState: g.hard, Snapshot: g.snap}
		next := g.first
		for _, sp := range g.spans {
			for ; next >= sp.first && next <= sp.last; next++ {
				e, ok := contents[sp.seq].entry(id, next)
				if !ok {
					return nil, corrupt("entry %d of group %d is missing from segment %d", next, id, sp.seq)
				}
				e.Data = bytes.Clone(e.Data) // Avoid retaining the whole segment.
				s.Entries = append(s.Entries, e)
			}
		}
		if next != g.last+1 {
			return nil, corrupt("group %d has entries %d to %d, but should end at %d", id, g.first, next-1, g.last)
		}
		l.recovered[id] = s
	}
	return seqs, nil
}

func (c *segmentContent) entry(group, index uint64) (Entry, bool) {
	if c == nil {
		return Entry{}, false
	}
	e, ok := c.entries[group][index]
	return e, ok
}

// readSegment reads one segment. For the newest segment, it truncates a torn write at the end, and returns nil if that
// leaves the segment empty.
func (l *Log) readSegment(seq uint64, newest bool) (*segmentContent, error) {
	name := segmentName(seq)
	b, err := l.fs.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("wal: %w", err)
	}
	c := &segmentContent{entries: map[uint64]map[uint64]Entry{}}
	for c.offset < int64(len(b)) {
		body := readRecord(b, seq, c.offset)
		if body == nil {
			break
		}
		if !c.applyRecord(seq, body) {
			return nil, corrupt("%s: cannot decode record at offset %d", name, c.offset)
		}
		c.offset += frameSize + int64(len(body))
	}
	if rest := int64(len(b)) - c.offset; rest > 0 || c.offset == 0 {
		if !newest || syncedOffsetAfter(b, seq, c.offset) > c.offset {
			return nil, corrupt("%s: invalid record at offset %d of %d", name, c.offset, len(b))
		}
		l.truncated += rest
		if c.offset == 0 {
			return nil, l.fs.Remove(name)
		}
		if err := l.fs.Truncate(name, c.offset); err != nil {
			return nil, fmt.Errorf("wal: %w", err)
		}
	}
	return c, nil
}

// applyRecord decodes and applies one record, and reports whether it was valid.
func (c *segmentContent) applyRecord(seq uint64, body []byte) bool {
	d := decoder{b: body}
	kind, id := d.byte(), d.uvarint()
	if (kind == kindHeader) != (c.groups == nil) {
		return false
	}
	switch kind {
	case kindHeader:
		c.groups = d.header()
	case kindSyncMarker:
		if len(d.b) != 8 {
			return false
		}
		c.markedOffset, d.b = int64(binary.LittleEndian.Uint64(d.b)), nil
	case kindUpdate:
		u := d.update()
		g := c.groups[id]
		if g == nil {
			g = newGroup()
			c.groups[id] = g
		}
		if d.bad || g.check(&u) != nil {
			return false
		}
		g.apply(&u, seq)
		byIndex := c.entries[id]
		if byIndex == nil {
			byIndex = map[uint64]Entry{}
			c.entries[id] = byIndex
		}
		for _, e := range u.Entries {
			byIndex[e.Index] = e
		}
	case kindDrop:
		delete(c.groups, id)
	default:
		return false
	}
	return !d.bad && len(d.b) == 0
}

// start prepares the log for writing.
func (l *Log) start(seqs []uint64) error {
	l.segments = slices.Clone(seqs)
	if len(seqs) == 0 {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.beginSegment()
		l.queued++
		return l.flush(true)
	}
	// The records have been replayed, so they must be durable even if the previous process failed to sync them.
	if err := l.fs.Resync(segmentName(l.seq), 0); err != nil {
		return err
	}
	f, err := l.fs.Append(segmentName(l.seq))
	if err != nil {
		return err
	}
	l.file = f
	return l.fs.SyncDir()
}

// removeOrphans removes temporary and snapshot files that no record refers to. A crash can leave such files behind.
func (l *Log) removeOrphans(names []string) error {
	known := map[string]bool{}
	for id, g := range l.groups {
		if g.snap.Index == 0 {
			continue
		}
		name := snapshotName(id, &g.snap)
		if !slices.Contains(names, name) {
			return corrupt("snapshot %s is missing", name)
		}
		known[name] = true
	}
	for _, name := range names {
		unfinished := strings.HasPrefix(name, tempPrefix) || strings.HasSuffix(name, ".snapshot") && !known[name]
		if unfinished {
			if err := l.fs.Remove(name); err != nil {
				return fmt.Errorf("wal: %w", err)
			}
		}
	}
	return nil
}
