package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
)

// OS is the operating system's Disk.
type OS struct{}

// file implements Handle with an operating system file.
type file struct{ *os.File }

func newHandle(f *os.File, err error) (Handle, error) {
	if err != nil {
		return nil, err
	}
	return file{f}, nil
}

// OpenFile implements Disk.
func (OS) OpenFile(path string, flag int, perm fs.FileMode) (Handle, error) {
	return newHandle(os.OpenFile(path, flag, perm))
}

// CreateTemp implements Disk.
func (OS) CreateTemp(dir, pattern string) (Handle, error) {
	return newHandle(os.CreateTemp(dir, pattern))
}

// Stat implements Disk.
func (OS) Stat(path string) (fs.FileInfo, error) { return os.Stat(path) }

// ReadDir implements Disk.
func (OS) ReadDir(path string) ([]fs.DirEntry, error) { return os.ReadDir(path) }

// MkdirAll implements Disk.
func (OS) MkdirAll(path string, perm fs.FileMode) error { return os.MkdirAll(path, perm) }

// Rename implements Disk.
func (OS) Rename(from, to string) error { return os.Rename(from, to) }

// Remove implements Disk.
func (OS) Remove(path string) error { return os.Remove(path) }

// RemoveAll implements Disk.
func (OS) RemoveAll(path string) error { return os.RemoveAll(path) }

// SyncDir implements Disk.
func (OS) SyncDir(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}

// Resync implements Disk.
func (OS) Resync(path string, progress func(bytes int64) error) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(rewrite(f, progress), f.Close())
}

const (
	// Resync reports its progress every resyncChunkBytes, and syncs every resyncSyncBytes so that no sync takes long.
	resyncChunkBytes = 1 << 20
	resyncSyncBytes  = 16 * resyncChunkBytes
)

// rewrite implements Resync for an open file.
func rewrite(f *os.File, progress func(bytes int64) error) error {
	buf := make([]byte, resyncChunkBytes)
	for offset := int64(0); ; {
		n, err := f.ReadAt(buf, offset)
		isLast := errors.Is(err, io.EOF)
		if err == nil || isLast {
			_, err = f.WriteAt(buf[:n], offset)
		}
		offset += int64(n)
		if err == nil && (isLast || offset%resyncSyncBytes == 0) {
			err = f.Sync()
		}
		if err == nil {
			err = progress(int64(n))
		}
		if err != nil || isLast {
			return err
		}
	}
}
