package persist

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/framing"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// Restored is the state that Open recovered from disk.
type Restored struct {
	ID             uint64 // the directory's permanent random ID; never 0
	replay.State          // the node's own shards
	Copies         Copies
	TruncatedBytes int64 // size of the torn write that was removed
}

// ErrTornWrite is the error of Open for a journal that it would truncate, were Options.KeepTornWrite not set.
var ErrTornWrite = errors.New("the journal ends with an incomplete write")

// Close frees the restored data.
func (r *Restored) Close() {
	r.State.Close()
	r.Copies.Close()
}

// Open recovers the state that the previous incarnation left on disk, and starts writing the journal.
func Open(opts Options) (*Store, *Restored, error) {
	names, err := opts.FS.List()
	if err != nil {
		return nil, nil, err
	}
	id, err := loadOrCreateID(opts.FS, names)
	if err != nil {
		return nil, nil, err
	}
	bounds, err := readBounds(opts.FS, names, id)
	if err != nil {
		return nil, nil, err
	}
	files := splitAtMarks(names, bounds)
	names = files.valid
	if err := resyncTail(&opts, names, bounds); err != nil {
		return nil, nil, err
	}
	l, restored := &loader{opts: opts, bounds: bounds, rollbacks: newRollbacks(opts.Limits)}, &Restored{ID: id}
	for err = l.load(names, restored); errors.Is(err, errStartOver); err = l.load(names, restored) {
		restored.Close()
		names = slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, tempSuffix) })
		l = &loader{opts: opts, bounds: bounds, rollbacks: l.rollbacks}
	}
	if err != nil {
		return nil, nil, err
	}
	var s *Store
	if err = l.settleMarks(files); err == nil {
		s, err = l.startStore(restored.ID)
	}
	if err != nil {
		restored.Close()
		return nil, nil, err
	}
	return s, restored, nil
}

// startStore returns a Store that continues the journal.
func (l *loader) startStore(id uint64) (*Store, error) {
	if err := l.releaseReserved(); err != nil {
		return nil, err
	}
	s, err := start(l, id)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(s.writeRollbacks(), s.Sync()); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// resyncTail writes the segments again that the previous incarnation may not have synced, or whose sync may have
// failed. It does so before they are read, because data that is only in the operating system's cache can disappear at
// any moment. names must be sorted.
func resyncTail(opts *Options, names []string, bounds journalBounds) error {
	for _, name := range slices.Backward(names) {
		if start, ok := parseOffsetName(segmentPattern, name); ok {
			if err := opts.FS.Resync(name, opts.reportProgress); err != nil || start <= bounds.end {
				return err
			}
		}
	}
	return nil
}

// releaseReserved releases any space that a crashed process has left reserved.
func (l *loader) releaseReserved() error {
	for _, seg := range l.segments {
		if seg.size >= int64(magicBytes) {
			if err := l.opts.FS.Truncate(seg.name(), seg.size); err != nil {
				return err
			}
		}
	}
	return nil
}

// loader reads checkpoints and the journal.
type loader struct {
	opts        Options
	checkpoints map[checkpointKey]checkpointID // the newest checkpoint of each copy
	segments    []segment
	bounds      journalBounds
	loaded      []*loadedShard // the checkpoints that have not been installed yet, in the order they were taken
	copies      *Copies
	end         uint64 // offset up to which the journal has been read
	position    uint64 // highest position of the node's own log so far
	hasOwnEntry bool   // an entry of the node's own log has been read
	rollbacks   rollbacks
	pastLimit   map[topology.IncarnationID]bool // the logs whose entries are being skipped
	truncated   int64

	readableFrom    uint64 // see Store.readableFrom
	checkpointBytes int64  // the total size of the checkpoints
	conditionText   string // see conditionFile
}

// loadedShard is a shard whose checkpoint has been loaded.
type loadedShard struct {
	*replay.Data
	epoch uint64
	id    checkpointID
	size  int64 // of the file's frames
}

// load reads the named files into restored. It returns errStartOver if it has learned of a rollback too late.
func (l *loader) load(names []string, restored *Restored) (err error) {
	l.pastLimit = map[topology.IncarnationID]bool{}
	l.copies = &restored.Copies
	l.copies.Replicas = map[topology.IncarnationID]*Replica{}
	defer func() {
		for _, s := range l.loaded {
			s.KS.Close()
		}
		if err != nil {
			restored.Close()
		}
	}()
	if err := l.find(names); err != nil {
		return err
	}
	if err := l.checkOwnLimit(names); err != nil {
		return err
	}
	if l.conditionText, err = readCondition(l.opts.FS, names); err != nil {
		return err
	}
	if err := l.readCheckpoints(); err != nil {
		return err
	}
	return l.readJournal(restored)
}

// find locates the newest checkpoint of each copy and the segments of the journal, and removes temporary files.
func (l *loader) find(names []string) error {
	l.checkpoints = map[checkpointKey]checkpointID{}
	for _, name := range names {
		if strings.HasSuffix(name, tempSuffix) {
			// Creating the identity has consumed any temporary file of its own.
			if err := l.opts.FS.Remove(name); err != nil && !errors.Is(err, os.ErrNotExist) {
				return err
			}
			continue
		}
		// A checkpoint is beyond a limit only if the node had no part in that recovery point. Its copy is then missing.
		if id, ok := parseCheckpointName(name); ok && id.position <= l.rollbacks.limit(id.log, id.offset) &&
			id.offset >= l.checkpoints[id.checkpointKey].offset {
			l.checkpoints[id.checkpointKey] = id
		}
		if start, ok := parseOffsetName(segmentPattern, name); ok {
			l.segments = append(l.segments, segment{start: start})
		}
	}
	slices.SortFunc(l.segments, func(a, b segment) int { return int(int64(a.start - b.start)) })
	return nil
}

// readCheckpoints loads the checkpoints in parallel.
func (l *loader) readCheckpoints() error {
	var mu sync.Mutex
	var errs []error
	var wg sync.WaitGroup
	sem := make(chan struct{}, runtime.GOMAXPROCS(0))
	for _, id := range l.checkpoints { // iteration order does not matter
		wg.Go(func() {
			sem <- struct{}{}
			defer func() { <-sem }()
			s, err := l.readCheckpoint(id)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs = append(errs, err)
			} else {
				l.loaded, l.checkpointBytes = append(l.loaded, s), l.checkpointBytes+s.size
			}
		})
	}
	wg.Wait()
	slices.SortFunc(l.loaded, func(a, b *loadedShard) int { return a.id.compare(b.id) })
	return errors.Join(errs...)
}

func (l *loader) readCheckpoint(id checkpointID) (*loadedShard, error) {
	name := id.name()
	file, err := l.opts.FS.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	f, err := newFrameReader(name, checkpointMagic, file)
	if err != nil {
		return nil, incompleteCheckpoint(f, err)
	}
	first, err := f.next()
	var meta checkpointMeta
	if err != nil || !meta.decode(first.Body) {
		return nil, incompleteCheckpoint(f, err)
	}
	s := &loadedShard{id: id, Data: replay.NewData(l.opts.Makers, meta.First, meta.Slots, meta.Seed)}
	s.Lenient = first.Durable == repairedFlag
	for {
		r, err := f.next()
		if err != nil {
			return nil, incompleteCheckpoint(f, err)
		}
		if len(r.Body) == 0 {
			break
		}
		if err := s.Apply(r.Body); err != nil {
			return nil, corrupt(name, f.offset, err.Error())
		}
		if err := l.opts.reportProgress(int64(r.Size())); err != nil {
			s.KS.Close()
			return nil, err
		}
	}
	s.Finish()
	last, err := f.next()
	if err != nil || !meta.decode(last.Body) || meta.Shard != id.shard || meta.Position != id.position ||
		meta.Offset != id.offset {
		return nil, incompleteCheckpoint(f, err)
	}
	s.epoch, s.size = meta.Epoch, f.offset-int64(magicBytes)
	s.KS.Advance(meta.Time)
	return s, nil
}

// incompleteCheckpoint returns the error for a checkpoint that ends early, or err if reading failed for another reason.
// A checkpoint gets its final name only once it is complete, so an early end always means corruption.
func incompleteCheckpoint(f *frameReader, err error) error {
	if err == nil || errors.Is(err, errNoFrame) {
		return corrupt(f.name, f.offset, "checkpoint is truncated or has an invalid frame")
	}
	return err
}

// readJournal replays the journal and truncates any torn write. After a power loss, that may remove several segments,
// because later segments can survive while the end of an earlier segment is lost.
func (l *loader) readJournal(restored *Restored) error {
	r := replay.New(l.opts.Makers, false)
	defer r.Close()
	r.PromotedData, r.HandOff = l.copies.take, l.copies.release
	if len(l.segments) > 0 {
		l.end = l.segments[0].start
	}
	repaired := map[*keyspace.Keyspace]bool{}
	for _, s := range l.loaded {
		if s.id.offset < l.end || len(l.segments) == 0 {
			return fmt.Errorf("the journal is %w: the entries from offset %d, which %s needs, are missing",
				ErrCorrupt, s.id.offset, s.id.name())
		}
		repaired[s.KS], r.Lenient = s.Lenient, r.Lenient || s.Lenient
	}
	l.installOwnShards(r)
	for i, seg := range l.segments {
		if seg.start != l.end {
			return fmt.Errorf("%s is %w: the journal has a gap before this segment, starting at offset %d",
				seg.name(), ErrCorrupt, l.end)
		}
		intact, err := l.readSegment(r, &l.segments[i])
		if err != nil {
			return err
		}
		if !intact || i+1 < len(l.segments) && l.end < l.segments[i+1].start {
			if err := l.truncateTail(i); err != nil {
				return err
			}
			break
		}
		l.freeSuperseded()
	}
	if err := l.checkComplete(); err != nil {
		return err
	}
	for _, id := range l.checkpoints {
		if id.role == rolePrimary { // Repair may have removed the records up to a checkpoint.
			l.position = max(l.position, id.position)
		}
	}
	l.installCopies()
	l.copies.discardUnusable(repaired, &l.opts)
	state, err := r.Finish()
	if err != nil {
		return errors.Join(ErrCorrupt, err)
	}
	restored.Shards, restored.TruncatedBytes = state.Shards, l.truncated
	return nil
}

// installOwnShards passes the checkpoints of the node's own shards to r, which skips the records that they include.
func (l *loader) installOwnShards(r *replay.Replay) {
	l.loaded = slices.DeleteFunc(l.loaded, func(s *loadedShard) bool {
		if s.id.role == rolePrimary {
			r.Install(s.id.shard, s.Data, s.epoch, s.id.position)
		}
		return s.id.role == rolePrimary
	})
}

// installCopies installs the checkpoints that were taken up to the offset that has been read. They cannot be installed
// in advance, because an earlier entry may discard the replica or release the shard.
func (l *loader) installCopies() {
	for ; len(l.loaded) > 0 && l.loaded[0].id.offset <= l.end; l.loaded = l.loaded[1:] {
		if s := l.loaded[0]; !l.copies.install(s) {
			l.opts.Logger.Warn("ignoring a replica's checkpoint that does not match the journal", "file", s.id.name())
		}
	}
}

// freeSuperseded frees the shards of replicas that a checkpoint further on will replace. The journal may have been kept
// for one long arrival while many others completed, and the node may not have the memory to hold those twice.
func (l *loader) freeSuperseded() {
	for _, s := range l.loaded {
		if r := l.copies.Replicas[s.id.log]; r != nil && s.id.role == roleReplica {
			if ks := r.Mirror.Take(s.id.shard); ks != nil {
				ks.Close()
			}
		}
	}
}

// checkComplete returns ErrCorrupt if the journal that has been read does not cover its bounds and all checkpoints.
func (l *loader) checkComplete() error {
	if err := l.bounds.check(l.segments, l.end); err != nil {
		return err
	}
	for _, id := range l.checkpoints {
		if id.offset > l.end {
			return fmt.Errorf("%s is %w: the journal ends at offset %d, before this checkpoint",
				id.name(), ErrCorrupt, l.end)
		}
	}
	return nil
}

// readSegment replays a segment and reports whether it consists entirely of intact frames.
func (l *loader) readSegment(r *replay.Replay, seg *segment) (intact bool, err error) {
	f, err := l.open(*seg)
	if err != nil && !errors.Is(err, errNoFrame) {
		return false, err
	}
	defer f.close()
	f.retain, seg.position = true, l.position
	for err == nil {
		var next framing.Frame
		if next, err = f.next(); err != nil {
			break
		}
		e, ok := parseEntry(next.Body)
		if !ok || next.End < l.end+e.size() || next.End > l.end+e.size() && e.Kind != kindGap {
			return false, corrupt(f.name, f.offset, "malformed or misplaced entry")
		}
		if err := l.readEntry(r, &e, next.End); errors.Is(err, errStartOver) || errors.Is(err, errLimitRemoved) {
			return false, err
		} else if err != nil {
			return false, corrupt(f.name, f.offset, err.Error())
		}
		l.end = next.End
		err = l.opts.reportProgress(int64(next.Size()))
	}
	if !errors.Is(err, errNoFrame) {
		return false, err
	}
	seg.size = f.offset
	return f.atEnd, nil
}

// readEntry applies an entry that ends at the given offset.
func (l *loader) readEntry(r *replay.Replay, e *Entry, offset uint64) error {
	l.installCopies()
	switch {
	case e.Kind == kindGap:
		return nil
	case e.Kind == kindRollback:
		return l.readRollback(e, offset)
	case e.Log != OwnLog:
	case e.Kind != Records:
		return errEntry
	case e.start() < l.position:
		return errors.New("log positions are not increasing")
	default:
		if e.start() > l.position { // The earlier records have been removed.
			l.readableFrom = e.start()
		}
		l.position = e.Position
	}
	if ok, err := l.admit(e, offset); !ok {
		return err
	}
	if e.Log != OwnLog {
		return l.copies.read(e, l.opts.Makers)
	}
	return r.Apply(e.Payload, e.Position)
}

func (l *loader) open(seg segment) (*frameReader, error) {
	file, err := l.opts.FS.Open(seg.name())
	if err != nil {
		return nil, err
	}
	return newFrameReader(seg.name(), journalMagic, file)
}

// truncateTail removes everything in the journal after the last intact frame of segment i. It returns ErrCorrupt
// instead if the damage cannot be explained by a torn write.
func (l *loader) truncateTail(i int) error {
	for k, seg := range l.segments[i:] {
		file, err := l.opts.FS.Open(seg.name())
		if err != nil {
			return err
		}
		if k == 0 {
			_, err = io.CopyN(io.Discard, file, seg.size)
		}
		rest, readErr := io.ReadAll(file)
		_ = file.Close()
		if readErr != nil {
			return readErr
		}
		if err == nil && !framing.IsTornWrite(rest, l.end) {
			return corrupt(l.segments[i].name(), l.segments[i].size,
				"unreadable record in a part of the journal that had been synced")
		}
		l.truncated += int64(len(rest))
	}
	if err := l.bounds.check(l.segments[:i+1], l.end); err != nil {
		return err
	}
	if l.opts.KeepTornWrite && l.truncated > 0 {
		return fmt.Errorf("%w: %d bytes from %s on", ErrTornWrite, l.truncated, l.segments[i].name())
	}
	for _, seg := range slices.Backward(l.segments[i+1:]) {
		if err := l.opts.FS.Remove(seg.name()); err != nil {
			return err
		}
	}
	seg := l.segments[i]
	l.segments = l.segments[:i+1]
	if seg.size < int64(magicBytes) && i > 0 { // The only segment is kept, because its name records the offset.
		l.segments = l.segments[:i]
		return l.opts.FS.Remove(seg.name())
	}
	return l.opts.FS.Truncate(seg.name(), seg.size)
}

// reportProgress calls Progress if it is set.
func (o *Options) reportProgress(bytes int64) error {
	if o.Progress == nil {
		return nil
	}
	return o.Progress(bytes)
}
