package sim

import (
	"errors"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// files are a node's disk as one process uses it. A job waits at each change, but for those of the log's files, which the store makes
// with its mutex held. What a process has written and not synced stays so when it crashes.
type faultyFS struct {
	*vfs.Memory
	d         *storeDriver
	fullUntil int64
	newest    string               // the segment that was created last
	sizes     map[string]*fileSize // of the segments
	holes     []hole
	// vouched is up to where the log was safe when its last frame was written.
	durableBound uint64
}

// size tells how long a file is, and how much of it a sync has dealt with.
type fileSize struct{ written, synced int }

// hole is what a failed sync has not written. It can be read until the power is lost, and no later sync writes it.
type hole struct {
	name     string
	from, to int
	replaced bool // another file has the name, once the directory is synced
}

// slowSync is how long a slow sync takes, in milliseconds.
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

// fill makes the disk have no room for a while.
func (f *faultyFS) fill(ms int64) {
	w := f.d.p.w
	w.trace("the disk of node %d is full for %d ms", f.d.p.number, ms)
	f.fullUntil = max(f.fullUntil, w.now+ms)
}

// refuse is disk.Memory.Fail. Room that was reserved does not help, as on a system that cannot reserve any.
func (f *faultyFS) injectDiskFull(op, _ string) error {
	w := f.d.p.w
	if f.d.ctx.Err() != nil || w.faultsStopped || w.now >= f.fullUntil || op != "write" && op != "create" && op != "reserve" {
		return nil
	}
	w.Stats.DiskFull++
	f.d.lastHealthy = w.now
	return errDiskFull
}

// change changes the disk, unless the process has ended. With waits a job waits before that.
func (f *faultyFS) change(waits bool, do func() error) error {
	if waits {
		f.d.step()
	}
	if err := f.d.ctx.Err(); err != nil {
		return err
	}
	return do()
}

// Create implements disk.FS.
func (f *faultyFS) Create(name string) (vfs.File, error) {
	h := &faultyFile{f: f, name: name}
	return h, f.change(!isSegment(name), func() (err error) {
		if h.File, err = f.Memory.Create(name); err == nil {
			f.sizes[name] = &fileSize{}
			f.replace(name)
		}
		if isSegment(name) {
			f.newest = name
		}
		return err
	})
}

// Append implements disk.FS.
func (f *faultyFS) Append(name string) (vfs.File, error) {
	h, err := f.Memory.Append(name)
	if b, _ := f.ReadFile(name); f.sizes[name] == nil {
		f.sizes[name] = &fileSize{written: len(b)}
	}
	return &faultyFile{h, f, name}, err
}

// Rename implements disk.FS.
func (f *faultyFS) Rename(from, to string) error {
	return f.change(true, func() error {
		f.replace(to)
		return f.Memory.Rename(from, to)
	})
}

// replace notes that a name is another file's.
func (f *faultyFS) replace(name string) {
	for i := range f.holes {
		f.holes[i].replaced = f.holes[i].replaced || f.holes[i].name == name
	}
}

// Remove implements disk.FS.
func (f *faultyFS) Remove(name string) error {
	return f.change(name != f.newest, func() error { return f.Memory.Remove(name) })
}

// Truncate implements disk.FS.
func (f *faultyFS) Truncate(name string, to int64) error {
	return f.change(false, func() error {
		f.sizes[name] = &fileSize{int(to), int(to)}
		return f.Memory.Truncate(name, to)
	})
}

// SyncDir implements disk.FS.
func (f *faultyFS) SyncDir() error {
	return f.change(true, func() error {
		had := len(f.holes)
		f.holes = slices.DeleteFunc(f.holes, func(h hole) bool { return h.replaced })
		f.d.p.w.Stats.Rewritten += had - len(f.holes)
		return f.Memory.SyncDir()
	})
}

// file is one of them.
type faultyFile struct {
	vfs.File
	f    *faultyFS
	name string
}

// Write implements disk.File.
func (h *faultyFile) Write(b []byte) (n int, err error) {
	f := h.f
	err = f.change(!isSegment(h.name), func() error {
		n, err = h.File.Write(b)
		f.sizes[h.name].written += n
		if err == nil && isSegment(h.name) && f.sizes[h.name].written > n && f.d.p.log != nil {
			f.durableBound = f.d.p.log.Committed()
		}
		return err
	})
	return n, err
}

// Sync implements disk.File. It takes its time before and after the file is durable.
func (h *faultyFile) Sync() error {
	f, d, w := h.f, h.f.d, h.f.d.p.w
	ms, fails := w.delay(), d.running != nil && w.chance(d.faults.Fail)
	if d.running != nil && w.chance(d.faults.Slow) {
		w.Stats.SlowSyncs++
		ms, d.lastHealthy = slowSync, w.now
	}
	before := w.rng.Int64N(ms + 1)
	d.wait(before)
	defer d.wait(ms - before)
	return f.change(true, func() error {
		s := f.sizes[h.name]
		from := s.synced
		if s.synced = s.written; !fails {
			return h.File.Sync()
		}
		w.trace("node %d: a sync of %s fails", d.p.number, h.name)
		w.Stats.FailedSyncs++
		if d.lastHealthy = w.now; isSegment(h.name) {
			f.holes = append(f.holes, hole{name: h.name, from: from, to: s.written})
		}
		return errSync
	})
}
