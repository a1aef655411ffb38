package sim

import (
	"errors"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// faultyFS is a node's disk as one process sees it, with injected faults. The running job yields before each
// modification. Changes to log segments are the exception, because the store makes them while holding its mutex. Data
// that a process has written but not synced remains unsynced after a crash.
type faultyFS struct {
	*vfs.Memory
	d         *storeDriver
	fullUntil int64
	newest    string               // the most recently created segment
	sizes     map[string]*fileSize // by file name
	holes     []hole
	// durableBound is the commit position as of the last frame write.
	durableBound uint64
}

// fileSize holds the length of a file and the length of the prefix that a sync has covered.
type fileSize struct{ written, synced int }

// hole is a byte range that a failed sync did not write. The bytes stay readable until a power loss, but no later sync
// makes them durable.
type hole struct {
	name     string
	from, to int
	replaced bool // The file has been replaced, so the hole disappears at the next directory sync.
}

// slowSync is the duration of a slow sync, in milliseconds.
const slowSync = 2000

var (
	errDiskFull = errors.New("no space left on device")
	errSync     = errors.New("input/output error")
)

func isSegment(name string) bool { return strings.HasSuffix(name, ".log") }

func isCheckpoint(name string) bool { return strings.HasSuffix(name, ".checkpoint") }

func newFaultyFS(d *storeDriver) *faultyFS {
	f := &faultyFS{Memory: d.p.node.disk, d: d, sizes: map[string]*fileSize{}}
	f.SetFail(f.injectDiskFull)
	return f
}

// fill makes the disk full for ms milliseconds.
func (f *faultyFS) fill(ms int64) {
	w := f.d.p.w
	w.trace("the disk of node %d is full for %d ms", f.d.p.number, ms)
	f.fullUntil = max(f.fullUntil, w.now+ms)
}

// injectDiskFull is the failure hook of the in-memory disk. It fails writes even into reserved space, as on a file
// system without preallocation.
func (f *faultyFS) injectDiskFull(op, _ string) error {
	w := f.d.p.w
	if f.d.ctx.Err() != nil || w.faultsStopped || w.now >= f.fullUntil ||
		op != "write" && op != "create" && op != "reserve" {
		return nil
	}
	w.Stats.DiskFull++
	f.d.lastHealthy = w.now
	return errDiskFull
}

// change runs do, which modifies the disk, unless the process has exited. If yield is set, the running job yields
// first.
func (f *faultyFS) change(yield bool, do func() error) error {
	if yield {
		f.d.step()
	}
	if err := f.d.ctx.Err(); err != nil {
		return err
	}
	return do()
}

// Create implements vfs.FS.
func (f *faultyFS) Create(name string) (vfs.File, error) {
	file := &faultyFile{f: f, name: name}
	return file, f.change(!isSegment(name), func() (err error) {
		if file.File, err = f.Memory.Create(name); err == nil {
			f.sizes[name] = &fileSize{}
			f.replace(name)
		}
		if isSegment(name) {
			f.newest = name
		}
		return err
	})
}

// Append implements vfs.FS.
func (f *faultyFS) Append(name string) (vfs.File, error) {
	file, err := f.Memory.Append(name)
	if b, _ := f.ReadFile(name); f.sizes[name] == nil {
		f.sizes[name] = &fileSize{written: len(b)}
	}
	return &faultyFile{file, f, name}, err
}

// Rename implements vfs.FS.
func (f *faultyFS) Rename(from, to string) error {
	return f.change(true, func() error {
		f.replace(to)
		return f.Memory.Rename(from, to)
	})
}

// replace records that name now refers to a different file.
func (f *faultyFS) replace(name string) {
	for i := range f.holes {
		f.holes[i].replaced = f.holes[i].replaced || f.holes[i].name == name
	}
}

// Remove implements vfs.FS.
func (f *faultyFS) Remove(name string) error {
	return f.change(name != f.newest, func() error { return f.Memory.Remove(name) })
}

// Truncate implements vfs.FS.
func (f *faultyFS) Truncate(name string, size int64) error {
	return f.change(false, func() error {
		f.sizes[name] = &fileSize{int(size), int(size)}
		return f.Memory.Truncate(name, size)
	})
}

// SyncDir implements vfs.FS.
func (f *faultyFS) SyncDir() error {
	return f.change(true, func() error {
		before := len(f.holes)
		f.holes = slices.DeleteFunc(f.holes, func(h hole) bool { return h.replaced })
		f.d.p.w.Stats.Rewritten += before - len(f.holes)
		return f.Memory.SyncDir()
	})
}

// faultyFile is an open file of a faultyFS.
type faultyFile struct {
	vfs.File
	f    *faultyFS
	name string
}

// Write implements vfs.File.
func (file *faultyFile) Write(b []byte) (n int, err error) {
	f := file.f
	err = f.change(!isSegment(file.name), func() error {
		n, err = file.File.Write(b)
		f.sizes[file.name].written += n
		if err == nil && isSegment(file.name) && f.sizes[file.name].written > n && f.d.p.log != nil {
			f.durableBound = f.d.p.log.Committed()
		}
		return err
	})
	return n, err
}

// Sync implements vfs.File. Time passes both before and after the file becomes durable.
func (file *faultyFile) Sync() error {
	f, d, w := file.f, file.f.d, file.f.d.p.w
	ms, fails := w.delay(), d.running != nil && w.chance(d.faults.Fail)
	if d.running != nil && w.chance(d.faults.Slow) {
		w.Stats.SlowSyncs++
		ms, d.lastHealthy = slowSync, w.now
	}
	before := w.rng.Int64N(ms + 1)
	d.wait(before)
	defer d.wait(ms - before)
	return f.change(true, func() error {
		s := f.sizes[file.name]
		from := s.synced
		if s.synced = s.written; !fails {
			return file.File.Sync()
		}
		w.trace("node %d: sync of %s fails", d.p.number, file.name)
		w.Stats.FailedSyncs++
		if d.lastHealthy = w.now; isSegment(file.name) {
			f.holes = append(f.holes, hole{name: file.name, from: from, to: s.written})
		}
		return errSync
	})
}
