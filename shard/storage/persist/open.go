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

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/replay"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Restored is what was on the disk.
type Restored struct {
	ID uint64 // a random number that the directory has for good, not 0
	replay.State
	TruncatedBytes int64 // bytes of an unfinished write that were cut off
}

// Open reads what an earlier process has left, and starts to write.
func Open(o Options) (*Store, *Restored, error) {
	names, err := o.FS.List()
	if err != nil {
		return nil, nil, err
	}
	l := &loader{o: o, shards: map[int]*loadedShard{}, promoted: map[int]*keyspace.Keyspace{}}
	if err := l.find(names); err != nil {
		return nil, nil, err
	}
	if err := l.readCheckpoints(); err != nil {
		return nil, nil, err
	}
	found := &Restored{}
	if err := l.readLog(found); err != nil {
		return nil, nil, err
	}
	if found.ID, err = loadOrCreateID(o.FS, names); err != nil {
		return nil, nil, err
	}
	for _, g := range l.segments {
		if err := syncExisting(o.FS, g.name()); err != nil {
			return nil, nil, err
		}
		if g.size >= int64(magicBytes) { // A process that crashed has not released the space that it had reserved.
			if err := o.FS.Truncate(g.name(), g.size); err != nil {
				return nil, nil, err
			}
		}
	}
	s, err := start(o, l.segments, l.end)
	if err != nil {
		return nil, nil, err
	}
	for n, ks := range l.promoted { // the order has no effect
		if d := found.Shards[n]; d.KS == ks {
			o.Log.LogShardData(n, d.Epoch, ks)
		}
	}
	return s, found, s.Sync()
}

// syncLeft makes a file durable that an earlier process has written. That may have ended before it synced, and what comes next builds on it.
func syncExisting(fs vfs.FS, name string) error {
	f, err := fs.Append(name)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// loader reads checkpoints and the log.
type loader struct {
	o           Options
	checkpoints map[int]uint64 // their positions, by shard
	segments    []segment
	shards      map[int]*loadedShard
	promoted    map[int]*keyspace.Keyspace // what Options.Former has returned
	end         uint64                     // of the log
	truncated   int64
	progress    progress
}

// loading is a shard whose checkpoint was read.
type loadedShard struct {
	*replay.Data
	epoch         uint64
	position      uint64 // of the checkpoint: what the log has before that is in it
	logNeededFrom uint64 // position from which on the checkpoint needs the log
}

// find finds the newest checkpoint of each shard, and the segments of the log.
func (l *loader) find(names []string) error {
	l.checkpoints = map[int]uint64{}
	for _, name := range names {
		if strings.HasSuffix(name, tempSuffix) {
			if err := l.o.FS.Remove(name); err != nil {
				return err
			}
			continue
		}
		if n, position, ok := parseCheckpointName(name); ok {
			l.checkpoints[n] = max(l.checkpoints[n], position)
		}
		var g segment
		if _, err := fmt.Sscanf(name, "%016x.log", &g.start); err == nil && g.name() == name {
			l.segments = append(l.segments, g)
		}
	}
	slices.SortFunc(l.segments, func(a, b segment) int { return int(int64(a.start - b.start)) })
	return nil
}

// readCheckpoints reads the checkpoints, several at a time.
func (l *loader) readCheckpoints() error {
	var mu sync.Mutex
	var errs []error
	var wg sync.WaitGroup
	sem := make(chan struct{}, runtime.GOMAXPROCS(0))
	for n, position := range l.checkpoints { // the order has no effect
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
	file, err := l.o.FS.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	f, err := newFrameReader(name, checkpointMagic, file)
	if err != nil {
		return nil, incompleteCheckpoint(f, err)
	}
	first, err := f.next()
	var a checkpointMeta
	if err != nil || !a.decode(first.body) {
		return nil, incompleteCheckpoint(f, err)
	}
	s := &loadedShard{Data: replay.NewData(l.o.Makers, a.First, a.Slots, a.Seed)}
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
		l.progress.add(int64(len(r.body)), l.o.Progress)
	}
	s.Finish()
	last, err := f.next()
	if err != nil || !a.decode(last.body) || a.Position != position || a.Shard != n {
		return nil, incompleteCheckpoint(f, err)
	}
	s.epoch, s.position, s.logNeededFrom = a.Epoch, a.Position, a.LogNeededFrom
	s.KS.Advance(a.Time)
	return s, nil
}

// unfinished returns the error for a checkpoint whose end is missing, unless reading it has failed otherwise. A
// checkpoint gets its name only once it is complete.
func incompleteCheckpoint(f *frameReader, err error) error {
	if err == nil || errors.Is(err, errNoFrame) {
		return corrupt(f.name, f.offset, "it does not go on as it should")
	}
	return err
}

// readLog reads the log, and cuts off what a crash has left unfinished. After a loss of power that may be more than one
// segment's end: later segments may be there without the end of an earlier one.
func (l *loader) readLog(found *Restored) error {
	r := replay.New(l.o.Makers, false)
	defer r.Close()
	if r.KeepHandedOff = l.o.KeepHandedOff; l.o.PromotedData != nil {
		r.PromotedData = func(n int, epoch uint64) *keyspace.Keyspace {
			ks := l.o.PromotedData(n, epoch)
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
		if s.logNeededFrom < l.end || len(l.segments) == 0 {
			return fmt.Errorf("the log is %w: the part from position %d on is missing, which %s needs", ErrCorrupt, s.logNeededFrom, checkpointName(n, s.position))
		}
		r.Install(n, s.Data, s.epoch, s.position)
	}
	for i, g := range l.segments {
		if g.start != l.end {
			return fmt.Errorf("%s is %w: the log has a gap before it, from position %d on", g.name(), ErrCorrupt, l.end)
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
	for n, s := range l.shards {
		if s.position > l.end {
			return fmt.Errorf("%s is %w: the log ends at position %d, before this checkpoint", checkpointName(n, s.position), ErrCorrupt, l.end)
		}
	}
	state, err := r.Finish()
	if err != nil {
		return errors.Join(ErrCorrupt, err)
	}
	found.State, found.TruncatedBytes = *state, l.truncated
	return nil
}

// readSegment reads a segment, and tells whether all of it is whole frames.
func (l *loader) readSegment(r *replay.Replay, g *segment) (intact bool, err error) {
	f, err := l.open(*g)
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
		if len(next.body) == 0 && next.end >= l.end {
			l.end = next.end // a mark, see Store.Close, or what Repair has put in the place of a damaged part
			continue
		}
		if next.end <= l.end {
			return false, corrupt(f.name, f.offset, "its positions do not grow")
		}
		if err := r.Apply(next.body, next.end); err != nil {
			return false, corrupt(f.name, f.offset, err.Error())
		}
		l.end = next.end
		l.progress.add(int64(len(next.body)), l.o.Progress)
	}
	if !errors.Is(err, errNoFrame) {
		return false, err
	}
	g.size = f.offset
	return f.atEnd, nil
}

func (l *loader) open(g segment) (*frameReader, error) {
	file, err := l.o.FS.Open(g.name())
	if err != nil {
		return nil, err
	}
	return newFrameReader(g.name(), logMagic, file)
}

// cutOff removes what the log has after the last whole frame of a segment, if it can be what a crash has left
// unfinished.
func (l *loader) truncateTail(i int) error {
	for k, g := range l.segments[i:] {
		file, err := l.o.FS.Open(g.name())
		if err != nil {
			return err
		}
		if k == 0 {
			_, err = io.CopyN(io.Discard, file, g.size)
		}
		rest, err2 := io.ReadAll(file)
		_ = file.Close()
		if err2 != nil {
			return err2
		}
		if err == nil && !isTornWrite(rest, l.end) {
			return corrupt(l.segments[i].name(), l.segments[i].size, "a record does not read, and the log was complete beyond it")
		}
		l.truncated += int64(len(rest))
	}
	for _, g := range slices.Backward(l.segments[i+1:]) {
		if err := l.o.FS.Remove(g.name()); err != nil {
			return err
		}
	}
	g := l.segments[i]
	l.segments = l.segments[:i+1]
	if g.size < int64(magicBytes) {
		l.segments = l.segments[:i]
		return l.o.FS.Remove(g.name())
	}
	return l.o.FS.Truncate(g.name(), g.size)
}

// progress reports how much was read.
type progress struct {
	mu         sync.Mutex
	done       int64
	lastReport time.Time
}

// progressEvery is how often progress is reported.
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
