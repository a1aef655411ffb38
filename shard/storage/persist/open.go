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

// Open recovers the state that the previous incarnation left on disk, and starts writing the log.
func Open(opts Options) (*Store, *Restored, error) {
	names, err := opts.FS.List()
	if err != nil {
		return nil, nil, err
	}
	l := &loader{opts: opts, shards: map[int]*loadedShard{}, promoted: map[int]*keyspace.Keyspace{}}
	if err := l.find(names); err != nil {
		return nil, nil, err
	}
	if l.bounds, err = readBounds(opts.FS, names); err != nil {
		return nil, nil, err
	}
	if err := l.readCheckpoints(); err != nil {
		return nil, nil, err
	}
	restored := &Restored{}
	if err := l.readLog(restored); err != nil {
		return nil, nil, err
	}
	if restored.ID, err = loadOrCreateID(opts.FS, names); err != nil {
		return nil, nil, err
	}
	if err := l.makeDurable(); err != nil {
		return nil, nil, err
	}
	s, err := start(opts, restored.ID, l.segments, l.end)
	if err != nil {
		return nil, nil, err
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

// loader reads checkpoints and the log.
type loader struct {
	opts        Options
	checkpoints map[int]uint64 // position of the newest checkpoint, by shard
	segments    []segment
	bounds      logBounds
	shards      map[int]*loadedShard
	promoted    map[int]*keyspace.Keyspace // the results of Options.PromotedData
	end         uint64                     // position up to which the log has been read
	durable     uint64                     // highest position that any frame records as synced
	truncated   int64
	progress    progress
}

// loadedShard is a shard whose checkpoint has been loaded.
type loadedShard struct {
	*replay.Data
	epoch    uint64
	position uint64 // the checkpoint includes all records up to this position
}

// find locates the newest checkpoint of each shard and the segments of the log, and removes temporary files.
func (l *loader) find(names []string) error {
	l.checkpoints = map[int]uint64{}
	for _, name := range names {
		if strings.HasSuffix(name, tempSuffix) {
			if err := l.opts.FS.Remove(name); err != nil {
				return err
			}
			continue
		}
		if n, position, ok := parseCheckpointName(name); ok {
			l.checkpoints[n] = max(l.checkpoints[n], position)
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
	for n, position := range l.checkpoints { // iteration order does not matter
		wg.Go(func() {
			sem <- struct{}{}
			defer func() { <-sem }()
			s, err := l.readCheckpoint(n, position)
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

func (l *loader) readCheckpoint(n int, position uint64) (*loadedShard, error) {
	name := checkpointName(n, position)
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
	if err != nil || !meta.decode(last.body) || meta.Position != position || meta.Shard != n {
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

// readLog replays the log and truncates any torn write. After a power loss, the truncation may remove several segments,
// because later segments can survive while the end of an earlier segment is lost.
func (l *loader) readLog(restored *Restored) error {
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
		if s.position < l.end || len(l.segments) == 0 {
			return fmt.Errorf("the log is %w: records from position %d, which %s needs, are missing",
				ErrCorrupt, s.position, checkpointName(n, s.position))
		}
		r.Install(n, s.Data, s.epoch, s.position)
	}
	for i, seg := range l.segments {
		if seg.start != l.end {
			return fmt.Errorf("%s is %w: the log has a gap before this segment, starting at position %d",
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
	state, err := r.Finish()
	if err != nil {
		return errors.Join(ErrCorrupt, err)
	}
	restored.Shards, restored.TruncatedBytes = state.Shards, l.truncated
	return nil
}

// checkComplete returns ErrCorrupt if the log that has been read does not cover its bounds and all checkpoints.
func (l *loader) checkComplete() error {
	if err := l.bounds.check(l.segments, l.end); err != nil {
		return err
	}
	for n, s := range l.shards {
		if s.position > l.end {
			return fmt.Errorf("%s is %w: the log ends at position %d, before this checkpoint",
				checkpointName(n, s.position), ErrCorrupt, l.end)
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
		if len(next.body) == 0 && next.end >= l.end {
			l.end = next.end // a marker written by Store.Close, or by Repair in place of damaged data
			continue
		}
		if next.end <= l.end {
			return false, corrupt(f.name, f.offset, "log positions are not increasing")
		}
		if err := r.Apply(next.body, next.end); err != nil {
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

func (l *loader) open(seg segment) (*frameReader, error) {
	file, err := l.opts.FS.Open(seg.name())
	if err != nil {
		return nil, err
	}
	return newFrameReader(seg.name(), logMagic, file)
}

// truncateTail removes everything in the log after the last intact frame of segment i. It returns ErrCorrupt instead if
// the damage cannot be explained by a torn write.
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
				"unreadable record in a part of the log that had been synced")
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
	if seg.size < int64(magicBytes) && i > 0 { // The only segment is kept, because its name records the position.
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
