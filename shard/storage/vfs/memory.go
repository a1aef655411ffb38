package vfs

import (
	"bytes"
	"io"
	"io/fs"
	"maps"
	"slices"
	"sync"
)

// Memory is an in-memory FS for tests, simulations and nodes without a data directory. It is safe for concurrent use.
type Memory struct {
	mu          sync.Mutex
	files       map[string]*memFile
	syncedFiles map[string]*memFile // the directory as of the last SyncDir
	unsyncedOps []func(map[string]*memFile)
	syncs       int

	failMu sync.Mutex // guards Fail; see SetFail

	// Fail, if not nil, injects errors. It is called before each change or sync with the name of the operation
	// ("write", "sync", "create" and so on), and the operation returns its error. A failed write still writes half of
	// its data. Set Fail before first use, or call SetFail.
	Fail func(op, name string) error
}

// memFile is a file in a Memory. data[:synced] survives a power loss.
type memFile struct {
	data   []byte
	synced int
}

// NewMemory returns an empty Memory.
func NewMemory() *Memory {
	return &Memory{files: map[string]*memFile{}, syncedFiles: map[string]*memFile{}}
}

// Syncs returns the number of file syncs so far.
func (m *Memory) Syncs() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.syncs
}

func (m *Memory) injectedError(op, name string) error {
	m.failMu.Lock()
	fail := m.Fail
	m.failMu.Unlock()
	if fail == nil {
		return nil
	}
	return fail(op, name)
}

// SetFail sets Fail while m may be in use.
func (m *Memory) SetFail(f func(op, name string) error) {
	m.failMu.Lock()
	defer m.failMu.Unlock()
	m.Fail = f
}

// change applies a directory operation immediately. It becomes durable with the next SyncDir.
func (m *Memory) change(op, name string, apply func(map[string]*memFile)) error {
	if err := m.injectedError(op, name); err != nil {
		return err
	}
	apply(m.files)
	m.unsyncedOps = append(m.unsyncedOps, apply)
	return nil
}

// Create implements FS.
func (m *Memory) Create(name string) (File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f := &memFile{}
	err := m.change("create", name, func(dir map[string]*memFile) { dir[name] = f })
	return &memHandle{m, f, name}, err
}

func (m *Memory) find(op, name string) (*memFile, error) {
	f := m.files[name]
	if f == nil {
		return nil, &fs.PathError{Op: op, Path: name, Err: fs.ErrNotExist}
	}
	return f, nil
}

// Append implements FS.
func (m *Memory) Append(name string) (File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f, err := m.find("append", name)
	return &memHandle{m, f, name}, err
}

// ReadFile implements FS.
func (m *Memory) ReadFile(name string) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f, err := m.find("read", name)
	if err != nil {
		return nil, err
	}
	return slices.Clone(f.data), nil
}

// Open implements FS.
func (m *Memory) Open(name string) (io.ReadCloser, error) {
	b, err := m.ReadFile(name)
	return io.NopCloser(bytes.NewReader(b)), err
}

// List implements FS.
func (m *Memory) List() ([]string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Sorted(maps.Keys(m.files)), nil
}

// Rename implements FS.
func (m *Memory) Rename(from, to string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	f, err := m.find("rename", from)
	if err != nil {
		return err
	}
	return m.change("rename", from, func(dir map[string]*memFile) {
		delete(dir, from)
		dir[to] = f
	})
}

// Remove implements FS.
func (m *Memory) Remove(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, err := m.find("remove", name); err != nil {
		return err
	}
	return m.change("remove", name, func(dir map[string]*memFile) { delete(dir, name) })
}

// Truncate implements FS.
func (m *Memory) Truncate(name string, size int64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	f, err := m.find("truncate", name)
	if err == nil {
		err = m.injectedError("truncate", name)
	}
	if err == nil {
		f.data = f.data[:size:size]
		f.synced = int(size)
	}
	return err
}

// SyncDir implements FS.
func (m *Memory) SyncDir() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.injectedError("syncdir", ""); err != nil {
		return err
	}
	m.syncedFiles, m.unsyncedOps = maps.Clone(m.files), nil
	return nil
}

// SetFile durably replaces the contents of a file. Tests use it to simulate corruption.
func (m *Memory) SetFile(name string, data []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f := &memFile{data: slices.Clone(data), synced: len(data)}
	m.files[name], m.syncedFiles[name] = f, f
}

// AfterProcessExit returns the state that a restarted process would find after an exit or crash: everything that was
// written, whether synced or not. It does not modify m.
func (m *Memory) AfterProcessExit() *Memory {
	m.mu.Lock()
	defer m.mu.Unlock()
	after := NewMemory()
	for name, f := range m.files {
		g := &memFile{slices.Clone(f.data), len(f.data)}
		after.files[name], after.syncedFiles[name] = g, g
	}
	return after
}

// AfterPowerLoss returns a state that could remain after a power loss. It does not modify m.
//
// The state contains everything that was synced, and seed determines how much of the rest survives. A prefix of the
// unsynced directory operations is applied. Each file keeps a prefix of its unsynced data, which may end at any byte
// and may have one sector zeroed.
func (m *Memory) AfterPowerLoss(seed uint64) *Memory {
	m.mu.Lock()
	defer m.mu.Unlock()
	rnd := random(seed)
	dir := maps.Clone(m.syncedFiles)
	for _, step := range m.unsyncedOps[:rnd.intn(len(m.unsyncedOps)+1)] {
		step(dir)
	}
	after := NewMemory()
	for _, name := range slices.Sorted(maps.Keys(dir)) {
		f := dir[name]
		end := f.synced + rnd.intn(len(f.data)-f.synced+1)
		data := slices.Clone(f.data[:end])
		if rnd.intn(2) == 0 {
			zeroSector(data, f.synced, &rnd)
		}
		g := &memFile{data, len(data)}
		after.files[name], after.syncedFiles[name] = g, g
	}
	return after
}

// zeroSector zeroes a random sector in data[synced:].
func zeroSector(data []byte, synced int, rnd *random) {
	const sector = 512
	first := (synced + sector - 1) / sector
	if n := (len(data)+sector-1)/sector - first; n > 0 {
		from := (first + rnd.intn(n)) * sector
		clear(data[from:min(from+sector, len(data))])
	}
}

// random is a SplitMix64 generator.
type random uint64

func (r *random) intn(n int) int {
	*r += 0x9e3779b97f4a7c15
	z := uint64(*r)
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return int((z ^ z>>31) % uint64(n))
}

type memHandle struct {
	m    *Memory
	f    *memFile
	name string
}

func (h *memHandle) Write(p []byte) (int, error) {
	h.m.mu.Lock()
	defer h.m.mu.Unlock()
	n, err := len(p), h.m.injectedError("write", h.name)
	if err != nil {
		n /= 2
	}
	h.f.data = append(h.f.data, p[:n]...)
	return n, err
}

func (h *memHandle) Sync() error {
	// Fail may block here, so it is called without holding the mutex.
	if err := h.m.injectedError("sync", h.name); err != nil {
		return err
	}
	h.m.mu.Lock()
	defer h.m.mu.Unlock()
	h.m.syncs++
	h.f.synced = len(h.f.data)
	return nil
}

func (h *memHandle) Close() error { return nil }

// Reserve implements File.
func (h *memHandle) Reserve(int64) error { return h.m.injectedError("reserve", h.name) }
