package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// FS is a directory. A change to a file or to the directory is guaranteed to be durable only after the corresponding
// sync, but may become durable earlier.
type FS interface {
	// Create creates an empty file for writing, replacing any existing one.
	Create(name string) (File, error)
	// Append opens a file for appending.
	Append(name string) (File, error)
	// Open opens a file for reading.
	Open(name string) (io.ReadCloser, error)
	ReadFile(name string) ([]byte, error)
	// Names reports whether name still refers to f, which Open has returned.
	Names(name string, f io.ReadCloser) (bool, error)
	// List returns the names of all files, sorted.
	List() ([]string, error)
	Rename(from, to string) error
	Remove(name string) error
	// Truncate shortens a file to size bytes and makes the change durable.
	Truncate(name string, size int64) error
	// Resync makes a file durable, even if an earlier sync has failed; see Disk.Resync.
	Resync(name string, progress func(bytes int64) error) error
	// SyncDir makes creations, renames and removals durable.
	SyncDir() error
}

// File is a file that is written sequentially.
type File interface {
	io.Writer
	Sync() error
	Close() error
	// Reserve preallocates the given number of bytes beyond the end of the file, so that writing them cannot fail for
	// lack of space. It does nothing on systems that do not support preallocation.
	Reserve(bytes int64) error
}

// WriteAtomic durably creates or replaces the file with the given name, so that a crash leaves either the old contents
// or all that write produces. It writes to a file named temp first, which it removes if writing fails.
func WriteAtomic(dir FS, name, temp string, write func(io.Writer) error) error {
	f, err := dir.Create(temp)
	if err != nil {
		return err
	}
	if err = write(f); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		_ = dir.Remove(temp) // The next attempt replaces a file that is left behind.
		return err
	}
	if err := dir.Rename(temp, name); err != nil {
		return err
	}
	return dir.SyncDir()
}

// Contents returns a function for WriteAtomic that writes the given pieces in order.
func Contents(pieces ...[]byte) func(io.Writer) error {
	return func(w io.Writer) error {
		for _, piece := range pieces {
			if _, err := w.Write(piece); err != nil {
				return err
			}
		}
		return nil
	}
}

// LockedDir is an FS that only one process at a time can have open.
type LockedDir struct {
	directory
	lock Handle
}

const lockName = "LOCK"

// LockDir locks and opens the directory at path, creating it if necessary. It returns ErrInUse if another process holds
// the lock.
func LockDir(disk Disk, path string) (*LockedDir, error) {
	if err := disk.MkdirAll(path, 0o700); err != nil {
		return nil, err
	}
	f, err := disk.OpenFile(filepath.Join(path, lockName), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := f.Lock(); err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("%w: %s", err, path)
	}
	// The directory's entry in its parent must be durable too. A permission error is ignored, because this process
	// cannot have created the directory in a parent that it may not read.
	if err := disk.SyncDir(filepath.Dir(filepath.Clean(path))); err != nil && !errors.Is(err, fs.ErrPermission) {
		_ = f.Close()
		return nil, err
	}
	return &LockedDir{directory{disk, path}, f}, nil
}

// Relock creates and locks the directory again if it has been deleted or replaced. It fails if the path now leads to
// another file system, because files that are written there disappear when the original one is mounted again.
func (d *LockedDir) Relock() error {
	if same, err := d.Names(lockName, d.lock); same || err != nil {
		return err
	}
	original, err := d.lock.Stat()
	if err != nil {
		return err
	}
	ancestor, err := d.disk.Stat(d.dir)
	for path := d.dir; errors.Is(err, fs.ErrNotExist) && path != filepath.Dir(path); {
		path = filepath.Dir(path)
		ancestor, err = d.disk.Stat(path)
	}
	if err != nil {
		return err
	}
	if !sameDevice(original, ancestor) {
		return fmt.Errorf("the file system that held %s is no longer mounted there", d.dir)
	}
	next, err := LockDir(d.disk, d.dir)
	if err != nil {
		return err
	}
	d.lock, next.lock = next.lock, d.lock
	return next.Close()
}

// Close unlocks the directory.
func (d *LockedDir) Close() error { return d.lock.Close() }

// Dir returns the directory at path, which it neither creates nor locks.
func Dir(disk Disk, path string) FS { return directory{disk, path} }

// directory implements FS with a directory of a Disk.
type directory struct {
	disk Disk
	dir  string
}

func (d directory) path(name string) string { return filepath.Join(d.dir, name) }

// Create implements FS.
func (d directory) Create(name string) (File, error) {
	return d.disk.OpenFile(d.path(name), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
}

// Append implements FS.
func (d directory) Append(name string) (File, error) {
	return d.disk.OpenFile(d.path(name), os.O_WRONLY|os.O_APPEND, 0)
}

// Open implements FS.
func (d directory) Open(name string) (io.ReadCloser, error) { return Open(d.disk, d.path(name)) }

// ReadFile implements FS.
func (d directory) ReadFile(name string) ([]byte, error) { return ReadFile(d.disk, d.path(name)) }

// Names implements FS.
func (d directory) Names(name string, f io.ReadCloser) (bool, error) {
	open, err := f.(Handle).Stat()
	if err != nil {
		return false, err
	}
	named, err := d.disk.Stat(d.path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	if file, inMemory := open.Sys().(*inode); inMemory {
		return named.Sys() == file, nil
	}
	return os.SameFile(open, named), nil
}

// List implements FS.
func (d directory) List() ([]string, error) {
	entries, err := d.disk.ReadDir(d.dir)
	var names []string
	for _, e := range entries {
		if e.Type().IsRegular() {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// Rename implements FS.
func (d directory) Rename(from, to string) error { return d.disk.Rename(d.path(from), d.path(to)) }

// Remove implements FS.
func (d directory) Remove(name string) error { return d.disk.Remove(d.path(name)) }

// Truncate implements FS.
func (d directory) Truncate(name string, size int64) error {
	f, err := d.disk.OpenFile(d.path(name), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Truncate(size); err != nil {
		return err
	}
	return f.Sync()
}

// Resync implements FS.
func (d directory) Resync(name string, progress func(bytes int64) error) error {
	return d.disk.Resync(d.path(name), progress)
}

// SyncDir implements FS.
func (d directory) SyncDir() error { return d.disk.SyncDir(d.dir) }
