package vfs

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// process implements Disk as the view that one process has of a Memory.
type process struct {
	m       *Memory
	crashed bool // guarded by m.mu
}

// locked runs f under the Memory's mutex, unless the process has crashed. It wraps any error in an fs.PathError.
func (p *process) locked(op, path string, f func() error) error {
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	err := ErrCrashed
	if !p.crashed {
		err = f()
	}
	if err != nil {
		return &fs.PathError{Op: op, Path: path, Err: err}
	}
	return nil
}

// injectedError calls Memory.Fail, unless the process has crashed.
func (p *process) injectedError(op, path string) error {
	p.m.mu.Lock()
	fail, crashed := p.m.Fail, p.crashed
	p.m.mu.Unlock()
	if fail == nil || crashed {
		return nil
	}
	return fail(op, path)
}

// mutate is like locked, but lets Memory.Fail prevent the operation.
func (p *process) mutate(op, path string, f func() error) error {
	injected := p.injectedError(op, path)
	return p.locked(op, path, func() error {
		if injected != nil {
			return injected
		}
		return f()
	})
}

// components returns the names that lead from the root directory to path.
func components(path string) []string {
	return strings.FieldsFunc(filepath.ToSlash(filepath.Join("/", path)), func(r rune) bool { return r == '/' })
}

// find returns the file or directory at path.
func (m *Memory) find(path string) (*inode, error) {
	if path == "" {
		return nil, syscall.ENOENT
	}
	n := m.root
	for _, name := range components(path) {
		if !n.mode.IsDir() {
			return nil, syscall.ENOTDIR
		}
		if n = n.entries[name]; n == nil {
			return nil, syscall.ENOENT
		}
	}
	return n, nil
}

// findDir returns the directory at path.
func (m *Memory) findDir(path string) (*inode, error) {
	n, err := m.find(path)
	if err == nil && !n.mode.IsDir() {
		return nil, syscall.ENOTDIR
	}
	return n, err
}

// findEntry returns the directory that holds path, and the name of path in it. The entry need not exist.
func (m *Memory) findEntry(path string) (dir *inode, name string, err error) {
	if len(components(path)) == 0 {
		return nil, "", syscall.EINVAL
	}
	path = filepath.Clean(path)
	dir, err = m.findDir(filepath.Dir(path))
	return dir, filepath.Base(path), err
}

// OpenFile implements Disk.
func (p *process) OpenFile(path string, flag int, perm fs.FileMode) (Handle, error) {
	h := &memHandle{process: p, path: path, flag: flag}
	open := func() (err error) {
		if h.file, err = p.m.openFile(path, flag, perm); err == nil {
			p.m.open[h] = struct{}{}
		}
		return err
	}
	run, op := p.locked, "open"
	if flag&(os.O_CREATE|os.O_TRUNC) != 0 {
		run, op = p.mutate, "create"
	}
	if err := run(op, path, open); err != nil {
		return nil, err
	}
	return h, nil
}

// Resync implements Disk.
func (p *process) Resync(path string, progress func(bytes int64) error) error {
	f, err := p.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Sync(); err != nil {
		return err
	}
	h := f.(*memHandle)
	return h.use("sync", func() error {
		h.file.failed = nil
		return progress(h.file.size())
	})
}

// openFile finds a file, and creates or truncates it if flag says so.
func (m *Memory) openFile(path string, flag int, perm fs.FileMode) (*inode, error) {
	dir, name, err := m.findEntry(path)
	if err != nil {
		return nil, err
	}
	f := dir.entries[name]
	switch {
	case f == nil && flag&os.O_CREATE == 0:
		return nil, syscall.ENOENT
	case f == nil && m.free() == 0:
		return nil, syscall.ENOSPC
	case f == nil:
		f = newFile(perm, m.now(), nil)
		dir.link(name, f)
	case flag&os.O_EXCL != 0:
		return nil, syscall.EEXIST
	case f.mode.IsDir():
		return nil, syscall.EISDIR
	case flag&os.O_TRUNC != 0:
		f.truncate(0)
		f.modified = m.now()
	}
	return f, nil
}

// CreateTemp implements Disk. The names are sequential, and the default directory is the root.
func (p *process) CreateTemp(dir, pattern string) (Handle, error) {
	prefix, suffix := pattern, ""
	if i := strings.LastIndexByte(pattern, '*'); i >= 0 {
		prefix, suffix = pattern[:i], pattern[i+1:]
	}
	for {
		p.m.mu.Lock()
		p.m.temps++
		path := filepath.Join(cmp.Or(dir, "/"), prefix+strconv.Itoa(p.m.temps)+suffix)
		p.m.mu.Unlock()
		if h, err := p.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600); !errors.Is(err, syscall.EEXIST) {
			return h, err
		}
	}
}

// Stat implements Disk.
func (p *process) Stat(path string) (info fs.FileInfo, err error) {
	err = p.locked("stat", path, func() error {
		n, err := p.m.find(path)
		if err == nil {
			info = n.info(filepath.Base(path))
		}
		return err
	})
	return info, err
}

// ReadDir implements Disk.
func (p *process) ReadDir(path string) (entries []fs.DirEntry, err error) {
	err = p.locked("readdir", path, func() error {
		dir, err := p.m.findDir(path)
		if err != nil {
			return err
		}
		for _, name := range slices.Sorted(maps.Keys(dir.entries)) {
			entries = append(entries, fs.FileInfoToDirEntry(dir.entries[name].info(name)))
		}
		return nil
	})
	return entries, err
}

// MkdirAll implements Disk.
func (p *process) MkdirAll(path string, perm fs.FileMode) error {
	return p.mutate("mkdir", path, func() error {
		dir := p.m.root
		for _, name := range components(path) {
			if dir.entries[name] == nil {
				if p.m.free() == 0 {
					return syscall.ENOSPC
				}
				dir.link(name, newDirectory(perm, p.m.now()))
			}
			if dir = dir.entries[name]; !dir.mode.IsDir() {
				return syscall.ENOTDIR
			}
		}
		return nil
	})
}

// Rename implements Disk. It returns syscall.EXDEV if the paths are in different directories.
func (p *process) Rename(from, to string) error {
	return p.mutate("rename", from, func() error {
		dir, oldName, fromErr := p.m.findEntry(from)
		toDir, newName, toErr := p.m.findEntry(to)
		if err := cmp.Or(fromErr, toErr); err != nil {
			return err
		}
		n, replaced := dir.entries[oldName], toDir.entries[newName]
		switch {
		case n == nil:
			return syscall.ENOENT
		case dir != toDir:
			return syscall.EXDEV
		case replaced != nil && replaced.mode.IsDir():
			return syscall.EEXIST
		case replaced != nil && n.mode.IsDir():
			return syscall.ENOTDIR
		}
		dir.change(func(e entryMap) {
			delete(e, oldName)
			e[newName] = n
		})
		return nil
	})
}

// Remove implements Disk.
func (p *process) Remove(path string) error {
	return p.mutate("remove", path, func() error {
		dir, name, err := p.m.findEntry(path)
		switch {
		case err != nil:
			return err
		case dir.entries[name] == nil:
			return syscall.ENOENT
		case len(dir.entries[name].entries) > 0:
			return syscall.ENOTEMPTY
		}
		dir.unlink(name)
		return nil
	})
}

// RemoveAll implements Disk. It removes one entry at a time, so that a crash can interrupt it.
func (p *process) RemoveAll(path string) error {
	entries, err := p.ReadDir(path) // Remove reports any other error, unless it is because path is a file.
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if err := p.RemoveAll(filepath.Join(path, e.Name())); err != nil {
			return err
		}
	}
	if err := p.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// SyncDir implements Disk.
func (p *process) SyncDir(path string) error {
	return p.mutate("syncdir", path, func() error {
		if _, err := p.m.findDir(path); err != nil {
			return err
		}
		dir := p.m.root
		for _, name := range components(path) {
			if dir.syncedEntries[name] != dir.entries[name] {
				dir.syncEntries()
			}
			dir = dir.entries[name]
		}
		dir.syncEntries()
		return nil
	})
}

// Usage implements Disk.
func (p *process) Usage(string) float64 {
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	if p.m.capacity == Unlimited {
		return 0
	}
	return 1 - float64(p.m.free())/float64(max(p.m.capacity, 1))
}

// Available implements Disk.
func (p *process) Available(string) int64 {
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	return p.m.free()
}
