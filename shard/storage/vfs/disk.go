package vfs

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
)

// Disk is the file tree of a machine, as one process sees it. It is safe for concurrent use. Unless stated otherwise,
// its methods behave like the functions of the same name in package os, and their errors match fs.ErrNotExist and
// fs.ErrExist in the same cases.
type Disk interface {
	// OpenFile opens a regular file. A file can be written only at its end, so a caller that writes to a file with
	// existing data must pass os.O_APPEND or os.O_TRUNC.
	OpenFile(path string, flag int, perm fs.FileMode) (Handle, error)
	// Resync writes a file's contents again, in place, and syncs the file. Use it for data
	// that an earlier process may have failed to sync. Linux keeps such data readable but marks it as clean, so a plain
	// sync would succeed without writing it. progress receives the size of each part that has been written, and an
	// error from it ends the call.
	Resync(path string, progress func(bytes int64) error) error
	CreateTemp(dir, pattern string) (Handle, error)
	Stat(path string) (fs.FileInfo, error)
	ReadDir(path string) ([]fs.DirEntry, error)
	MkdirAll(path string, perm fs.FileMode) error
	// Rename renames a file or a directory. Both paths must be in the same directory.
	Rename(from, to string) error
	Remove(path string) error
	RemoveAll(path string) error
	// SyncDir makes the creations, renames and removals in a directory durable.
	SyncDir(path string) error
	// Usage returns the used fraction of the file system that holds path, from 0 to 1, or 0 if it is unknown.
	Usage(path string) float64
	// Available returns the number of free bytes in the file system that holds path, or Unlimited if it is unknown.
	Available(path string) int64
}

// Handle is an open file of a Disk. Unless stated otherwise, its methods behave like those of os.File.
type Handle interface {
	File
	io.Reader
	io.ReaderAt
	// WriteAt may only overwrite bytes that have not been synced yet, in a file that is not open for appending.
	io.WriterAt
	Name() string
	Stat() (fs.FileInfo, error)
	Chmod(mode fs.FileMode) error
	// Truncate sets the size of the file and frees the space that was reserved beyond it.
	Truncate(size int64) error
	// Lock locks the file exclusively, or returns ErrInUse. The lock is released when the handle is closed or the
	// process exits, even if it crashes.
	Lock() error
}

// ErrInUse means that another process has locked the directory.
var ErrInUse = errors.New("the directory is in use by another process")

// Open opens a file for reading.
func Open(disk Disk, path string) (Handle, error) { return disk.OpenFile(path, os.O_RDONLY, 0) }

// ReadFile returns the contents of a file.
func ReadFile(disk Disk, path string) ([]byte, error) {
	f, err := Open(disk, path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	// The spare capacity lets ReadFrom find the end of the file without growing the buffer.
	contents := bytes.NewBuffer(make([]byte, 0, info.Size()+bytes.MinRead))
	_, err = contents.ReadFrom(f)
	return contents.Bytes(), err
}
