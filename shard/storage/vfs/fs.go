package vfs

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// FS is a directory. Changes of a file or the directory are durable after its sync, and maybe earlier.
type FS interface {
	// Create makes an empty file for writing. It replaces an existing one.
	Create(name string) (File, error)
	// Append opens a file for writing at its end.
	Append(name string) (File, error)
	// Open opens a file for reading.
	Open(name string) (io.ReadCloser, error)
	ReadFile(name string) ([]byte, error)
	// List names all files, in order.
	List() ([]string, error)
	Rename(from, to string) error
	Remove(name string) error
	// Truncate cuts a file, durably.
	Truncate(name string, size int64) error
	// SyncDir makes creations, renames and removals durable.
	SyncDir() error
}

// File is written from its beginning to its end.
type File interface {
	io.Writer
	Sync() error
	Close() error
	// Reserve makes the disk keep so many bytes from the file's end on, so that writes of them do not fail for want of
	// room. It does nothing where the system cannot do that.
	Reserve(bytes int64) error
}

// file is a File of the operating system.
type file struct{ *os.File }

// OS is a directory of the operating system. One process at a time can have it.
type OS struct {
	dir  string
	lock *os.File
}

// ErrInUse means that another process has the directory.
var ErrInUse = errors.New("disk: the directory is in use by another process")

const lockName = "LOCK"

// OpenOS locks the directory, which it creates if there is none.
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
	// The directory's own name must be durable too; a parent that may not be read
	// is not ours to have made it in.
	if err := syncDir(filepath.Dir(filepath.Clean(dir))); err != nil && !errors.Is(err, os.ErrPermission) {
		_ = f.Close()
		return nil, err
	}
	return &OS{dir, f}, nil
}

// Close unlocks the directory.
func (d *OS) Close() error { return d.lock.Close() }

func (d *OS) path(name string) string { return filepath.Join(d.dir, name) }

// Create is FS's.
func (d *OS) Create(name string) (File, error) {
	return openFile(d.path(name), os.O_CREATE|os.O_TRUNC)
}

// Append is FS's.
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

// Open is FS's.
func (d *OS) Open(name string) (io.ReadCloser, error) { return os.Open(d.path(name)) }

// ReadFile is FS's.
func (d *OS) ReadFile(name string) ([]byte, error) { return os.ReadFile(d.path(name)) }

// List is FS's.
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

// Rename is FS's.
func (d *OS) Rename(from, to string) error { return os.Rename(d.path(from), d.path(to)) }

// Remove is FS's.
func (d *OS) Remove(name string) error { return os.Remove(d.path(name)) }

// Truncate is FS's.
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

// SyncDir is FS's.
func (d *OS) SyncDir() error { return syncDir(d.dir) }

func syncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}
