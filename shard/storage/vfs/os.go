package vfs

import (
	"errors"
	"io"
	"io/fs"
	"math"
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
func (OS) Resync(path string, offset int64) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	if _, err = io.Copy(io.NewOffsetWriter(f, offset), io.NewSectionReader(f, offset, math.MaxInt64)); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
