package vfs

import (
	"errors"
	"fmt"
	"io"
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
	// List returns the names of all files, sorted.
	List() ([]string, error)
	Rename(from, to string) error
	Remove(name string) error
	// Truncate shortens a file to size bytes and makes the change durable.
	Truncate(name string, size int64) error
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

// file implements File with an operating system file.
type file struct{ *os.File }

// OS is an FS backed by an operating system directory. Only one process at a time can have it open.
type OS struct {
	dir  string
	lock *os.File
}

// ErrInUse means that another process has locked the directory.
var ErrInUse = errors.New("the directory is in use by another process")

const lockName = "LOCK"

// OpenOS locks and opens dir, creating it if necessary. It returns ErrInUse if another process holds the lock.
func OpenOS(dir string) (*OS, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(filepath.Join(dir, lockName), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := Lock(f); err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("%w: %s", err, dir)
	}
	// The directory's entry in its parent must be durable too. A permission error is ignored, because this process
	// cannot have created the directory in a parent that it may not read.
	if err := syncDir(filepath.Dir(filepath.Clean(dir))); err != nil && !errors.Is(err, os.ErrPermission) {
		_ = f.Close()
		return nil, err
	}
	return &OS{dir, f}, nil
}

// Close unlocks the directory.
func (d *OS) Close() error { return d.lock.Close() }

func (d *OS) path(name string) string { return filepath.Join(d.dir, name) }

// Create implements FS.
func (d *OS) Create(name string) (File, error) {
	return openFile(d.path(name), os.O_CREATE|os.O_TRUNC)
}

// Append implements FS.
func (d *OS) Append(name string) (File, error) {
	return openFile(d.path(name), os.O_APPEND)
}

func openFile(path string, flags int) (File, error) {
	f, err := os.OpenFile(path, flags|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	return file{f}, nil
}

// Open implements FS.
func (d *OS) Open(name string) (io.ReadCloser, error) { return os.Open(d.path(name)) }

// ReadFile implements FS.
func (d *OS) ReadFile(name string) ([]byte, error) { return os.ReadFile(d.path(name)) }

// List implements FS.
func (d *OS) List() ([]string, error) {
	entries, err := os.ReadDir(d.dir)
	var names []string
	for _, e := range entries {
		if e.Type().IsRegular() {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// Rename implements FS.
func (d *OS) Rename(from, to string) error { return os.Rename(d.path(from), d.path(to)) }

// Remove implements FS.
func (d *OS) Remove(name string) error { return os.Remove(d.path(name)) }

// Truncate implements FS.
func (d *OS) Truncate(name string, size int64) error {
	f, err := os.OpenFile(d.path(name), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Truncate(size); err != nil {
		return err
	}
	return f.Sync()
}

// SyncDir implements FS.
func (d *OS) SyncDir() error { return syncDir(d.dir) }

func syncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}
