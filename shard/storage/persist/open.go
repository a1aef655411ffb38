package persist

import (
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// Restored is the state that Open recovered from disk.
type Restored struct {
	ID uint64 // the directory's permanent random ID; never 0
	replay.State
	TruncatedBytes int64 // size of the torn write that was removed
}

// Open recovers the state that the previous incarnation left on disk, and starts writing the journal.
func Open(opts Options) (*Store, *Restored, error) {
	names, err := opts.FS.List()
	if err != nil {
		return nil, nil, err
	}
	l, restored := &loader{opts: opts, rollbacks: newRollbacks(opts.Limits)}, &Restored{}
	for err = l.load(names, restored); errors.Is(err, errStartOver); err = l.load(names, restored) {
		restored.Close()
		names = slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, tempSuffix) })
		if l = (&loader{opts: opts, rollbacks: l.rollbacks}); opts.ResetPromotedData != nil {
			opts.ResetPromotedData()
		}
	}
	if err != nil {
		return nil, nil, err
	}
	if restored.ID, err = loadOrCreateID(opts.FS, names); err != nil {
		return nil, nil, err
	}
	if err := l.makeDurable(); err != nil {
		return nil, nil, err
	}
	s, err := start(l, restored.ID)
	if err != nil {
		return nil, nil, err
	}
	if err := s.writeRollbacks(); err != nil {
		return nil, nil, errors.Join(err, s.Close())
	}
	// Data that came from Options.PromotedData is in neither a checkpoint nor the log, so it is logged now.
	for n, ks := range l.promoted { // iteration order does not matter
		if d := restored.Shards[n]; d.KS == ks {
			opts.Log.LogShardData(n, d.Epoch, ks)
		}
	}
	return s, restored, s.Sync()
}

// makeDurable syncs the segments that the previous incarnation may not have synced, or whose sync may have failed,
// because everything written from now on depends on their contents.
func (l *loader) makeDurable() error {
	for i, seg := range l.segments {
		if i+1 == len(l.segments) || l.segments[i+1].start > l.durable {
			if err := l.opts.FS.Resync(seg.name(), 0); err != nil {
				return err
			}
		}
		if seg.size >= int64(magicBytes) { // release any space that a crashed process left reserved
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
	checkpoints map[int]checkpointID // the newest checkpoint, by shard
	segments    []segment
	bounds      journalBounds
	shards      map[int]*loadedShard
	promoted    map[int]*keyspace.Keyspace // the results of Options.PromotedData
	end         uint64                     // offset up to which the journal has been read
	position    uint64                     // highest position of the node's own log so far
	hasOwnEntry bool                       // an entry of the node's own log has been read
	rollbacks   rollbacks
	durable     uint64 // highest offset that any frame records as synced
	truncated   int64
	progress    progress
}

// loadedShard is a shard whose checkpoint has been loaded.
type loadedShard struct {
	*replay.Data
	epoch    uint64
	position uint64 // the checkpoint includes all records up to this position
}

// load reads the named files into restored. It returns errStartOver if it has learned of a rollback too late.
func (l *loader) load(names []string, restored *Restored) (err error) {
	l.shards, l.promoted = map[int]*loadedShard{}, map[int]*keyspace.Keyspace{}
	if err := l.find(names); err != nil {
		return err
	}
	if l.bounds, err = readBounds(l.opts.FS, names); err != nil {
		return err
	}
	if err := l.readCheckpoints(); err != nil {
		return err
	}
	return l.readJournal(restored)
}

// find locates the newest checkpoint of each shard and the segments of the journal, and removes temporary files.
func (l *loader) find(names []string) error {
	l.checkpoints = map[int]checkpointID{}
	for _, name := range names {
		if strings.HasSuffix(name, tempSuffix) {
			if err := l.opts.FS.Remove(name); err != nil {
				return err
			}
			continue
		}
		// Only the checkpoint of a promoted shard can be newer than a recovery point, and it has replaced no file.
		if id, ok := parseCheckpointName(name); ok && id.position <= l.rollbacks.limit(OwnLog, id.offset) &&
			id.offset >= l.checkpoints[id.shard].offset {
			l.checkpoints[id.shard] = id
		}
		var seg segment
		if _, err := fmt.Sscanf(name, "%016x.log", &seg.start); err == nil && seg.name() == name {
			l.segments = append(l.segments, seg)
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
	for n, id := range l.checkpoints { // iteration order does not matter
		wg.Go(func() {
			sem <- struct{}{}
			defer func() { <-sem }()
			s, err := l.readCheckpoint(id)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs = append(errs, err)
			}
			l.shards[n] = s
		})
	}
	wg.Wait()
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
	if err != nil || !meta.decode(first.body) {
		return nil, incompleteCheckpoint(f, err)
	}
	s := &loadedShard{Data: replay.NewData(l.opts.Makers, meta.First, meta.Slots, meta.Seed)}
	s.Lenient = first.durable == repairedFlag
	for {
		r, err := f.next()
		if err != nil {
			return nil, incompleteCheckpoint(f, err)
		}
		if len(r.body) == 0 {
			break
		}
		if err := s.Apply(r.body); err != nil {
			return nil, corrupt(name, f.offset, err.Error())
		}
		l.progress.add(int64(len(r.body)), l.opts.Progress)
	}
	s.Finish()
	last, err := f.next()
	if err != nil || !meta.decode(last.body) || meta.id() != id {
		return nil, incompleteCheckpoint(f, err)
	}
	s.epoch, s.position = meta.Epoch, meta.Position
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
	if l.opts.KeepHandedOff {
		r.HandOff = restored.KeepHandedOff
	}
	if l.opts.PromotedData != nil {
		r.PromotedData = func(n int, epoch uint64, _ topology.Base) *keyspace.Keyspace {
			ks := l.opts.PromotedData(n, epoch-1)
			if ks != nil {
				l.promoted[n] = ks
			}
			return ks
		}
	}
	if len(l.segments) > 0 {
		l.end = l.segments[0].start
	}
	for n, s := range l.shards {
		if id := l.checkpoints[n]; id.offset < l.end || len(l.segments) == 0 {
			return fmt.Errorf("the journal is %w: the entries from offset %d, which %s needs, are missing",
				ErrCorrupt, id.offset, id.name())
		}
		r.Install(n, s.Data, s.epoch, s.position)
	}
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
	}
	if err := l.checkComplete(); err != nil {
		return err
	}
	for _, s := range l.shards { // Repair may have removed the records up to a checkpoint.
		l.position = max(l.position, s.position)
	}
	state, err := r.Finish()
	if err != nil {
		return errors.Join(ErrCorrupt, err)
	}
	restored.Shards, restored.TruncatedBytes = state.Shards, l.truncated
	return nil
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
	f.retain = true
	for err == nil {
		var next frame
		if next, err = f.next(); err != nil {
			break
		}
		l.durable = max(l.durable, next.durable)
		e, ok := parseEntry(next.body)
		if !ok || next.end < l.end+e.size() || next.end > l.end+e.size() && e.kind != kindGap {
			return false, corrupt(f.name, f.offset, "malformed or misplaced entry")
		}
		if err := l.readEntry(r, &e, next.end); errors.Is(err, errStartOver) || errors.Is(err, errLimitRemoved) {
			return false, err
		} else if err != nil {
			return false, corrupt(f.name, f.offset, err.Error())
		}
		l.end = next.end
		l.progress.add(int64(len(next.body)), l.opts.Progress)
	}
	if !errors.Is(err, errNoFrame) {
		return false, err
	}
	seg.size = f.offset
	return f.atEnd, nil
}

// readEntry applies an entry that ends at the given offset.
func (l *loader) readEntry(r *replay.Replay, e *entry, offset uint64) error {
	switch {
	case e.kind == kindGap:
		return nil
	case e.kind == kindRollback:
		return l.readRollback(e, offset)
	case e.log != OwnLog:
		return errors.New("entry of an unknown log")
	case e.start() < l.position:
		return errors.New("log positions are not increasing")
	}
	l.position = e.position
	if ok, err := l.admit(e, offset); !ok {
		return err
	}
	return r.Apply(e.payload, e.position)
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
		if err == nil && !isTornWrite(rest, l.end) {
			return corrupt(l.segments[i].name(), l.segments[i].size,
				"unreadable record in a part of the journal that had been synced")
		}
		l.truncated += int64(len(rest))
	}
	if err := l.bounds.check(l.segments[:i+1], l.end); err != nil {
		return err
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

// progress reports how many bytes have been read.
type progress struct {
	mu         sync.Mutex
	done       int64
	lastReport time.Time
}

// progressInterval is the minimum time between progress reports.
const progressInterval = 200 * time.Millisecond

func (p *progress) add(bytes int64, report func(done int64)) {
	if report == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.done += bytes; time.Since(p.lastReport) >= progressInterval {
		p.lastReport = time.Now()
		report(p.done)
	}
}
