package vfs

import (
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Memory is the disk of a simulated machine. It serves tests, simulations and nodes without a data directory. It is
// safe for concurrent use, and never sleeps or waits for anything but its own mutex.
//
// Disk returns the view of the process that currently runs on the machine. Memory is also an FS for its root directory,
// which is the working directory of every process. That FS belongs to no process, so it outlives crashes. There are no
// links, and permissions are recorded but not enforced.
type Memory struct {
	directory

	// Fail, if not nil, is called before each operation that changes or syncs something. op is "create", "write",
	// "reserve", "truncate", "chmod", "sync", "mkdir", "rename", "remove" or "syncdir". No lock is held during the
	// call, so Fail may call Crash or PowerLoss, which also prevents the operation. Calls may be concurrent.
	//
	// If Fail returns an error, the operation returns it and has no effect, with two exceptions. A failed write still
	// writes half of its data. If a sync fails with syscall.EIO, the data that it covered stays readable, but no later
	// sync makes it durable, as on Linux.
	//
	// Set Fail before first use, or call SetFail.
	Fail func(op, path string) error

	mu       sync.Mutex
	root     *inode
	current  *process
	open     map[*memHandle]struct{} // the open files of live processes
	capacity int64                   // in bytes
	lastTime time.Time               // the most recent modification time
	syncs    int
	temps    int // the number of temporary names used

	beforeRead atomic.Pointer[func(path string, size int)] // see SetBeforeRead
}

// Unlimited is the capacity of a Memory that is never full.
const Unlimited = math.MaxInt64

// ErrCrashed is the result of every operation by a process that has crashed; see Memory.Crash.
var ErrCrashed = errors.New("the process has crashed")

// NewMemory returns an empty Memory with unlimited capacity.
func NewMemory() *Memory { return newMemory(newDirectory(0o700, time.Now()), time.Time{}) }

func newMemory(root *inode, lastTime time.Time) *Memory {
	m := &Memory{root: root, open: map[*memHandle]struct{}{}, capacity: Unlimited, lastTime: lastTime}
	m.directory, m.current = directory{&process{m: m}, "."}, &process{m: m}
	return m
}

// Disk returns the disk as the current process sees it. The result is usable until the next Crash or PowerLoss.
func (m *Memory) Disk() Disk {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.current
}

// Crash ends the current process. Its locks are released, and its later operations fail with ErrCrashed and have no
// effect. The next process sees everything that was written, but what was not synced can still be lost in a PowerLoss.
func (m *Memory) Crash() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.crash()
}

func (m *Memory) crash() {
	for h := range m.open { // iteration order does not matter
		if h.process == m.current {
			delete(m.open, h)
		}
	}
	m.current.crashed = true
	m.current = &process{m: m}
}

// PowerLoss ends the current process as Crash does. Everything that was synced survives, and seed determines how much
// of the rest does:
//
//   - Each directory keeps a prefix of its unsynced changes.
//   - Each file keeps a prefix of its unsynced data, which may end at any byte and may have one sector zeroed.
//   - An unsynced truncation may be undone.
//   - Data whose sync failed (see Fail) is either intact or zeroed.
//
// As on journaling file systems, syncing a directory also makes the path to that directory durable.
func (m *Memory) PowerLoss(seed uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.crash()
	rnd := random(seed)
	m.root = m.root.afterPowerLoss(&rnd)
}

// AfterPowerLoss returns a separate Memory with the files that PowerLoss would leave. It does not modify m.
func (m *Memory) AfterPowerLoss(seed uint64) *Memory {
	m.mu.Lock()
	defer m.mu.Unlock()
	rnd := random(seed)
	return newMemory(m.root.afterPowerLoss(&rnd), m.lastTime)
}

// AfterProcessExit returns a separate Memory with everything that was written, whether synced or not. Unlike after a
// Crash, all of it is durable there. It does not modify m.
func (m *Memory) AfterProcessExit() *Memory {
	m.mu.Lock()
	defer m.mu.Unlock()
	return newMemory(m.root.durableCopy(), m.lastTime)
}

// SetFail sets Fail while m may be in use.
func (m *Memory) SetFail(f func(op, path string) error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.Fail = f
}

// SetBeforeRead makes each sequential read of a file first call f with the size of its buffer. f may block.
func (m *Memory) SetBeforeRead(f func(path string, size int)) { m.beforeRead.Store(&f) }

// SetCapacity sets the size of the disk in bytes, so SetCapacity(Used()) fills it. An operation that needs more space
// than is free fails with syscall.ENOSPC. Space that a file has reserved stays writable.
func (m *Memory) SetCapacity(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.capacity = bytes
}

// Used returns the number of bytes that files hold or have reserved. A removed file counts until it is closed.
func (m *Memory) Used() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.used()
}

func (m *Memory) used() (bytes int64) {
	files := map[*inode]struct{}{}
	m.root.collectFiles(files)
	for h := range m.open { // iteration order does not matter
		files[h.file] = struct{}{}
	}
	for f := range files { // iteration order does not matter
		bytes += f.allocated()
	}
	return bytes
}

func (m *Memory) free() int64 {
	if m.capacity == Unlimited {
		return Unlimited
	}
	return max(m.capacity-m.used(), 0)
}

// Syncs returns the number of successful file syncs so far.
func (m *Memory) Syncs() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.syncs
}

// SetFile durably replaces a file in the root directory. Tests use it to simulate corruption.
func (m *Memory) SetFile(name string, data []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f := newFile(0o600, m.now(), slices.Clone(data))
	m.root.entries[name], m.root.syncedEntries[name] = f, f
}

// now returns a new modification time. The times increase even while a simulated clock stands still, because callers
// compare them to detect changes.
func (m *Memory) now() time.Time {
	if now := time.Now().Round(0); now.After(m.lastTime) {
		m.lastTime = now
	} else {
		m.lastTime = m.lastTime.Add(time.Nanosecond)
	}
	return m.lastTime
}
