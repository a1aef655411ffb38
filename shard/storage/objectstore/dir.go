package objectstore

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// dir is a Store in a directory, which several machines may share. Its file system must support hard links.
type dir struct {
	root    string
	running Limiter
	sweep   sync.Once
}

const (
	// tempDir holds the files that are still being written.
	tempDir = "tmp"
	// maxTempAge is the age at which a file in tempDir must have been left behind by a crash.
	maxTempAge = 24 * time.Hour
	// An archive holds all keys and password hashes, so other users must not read it.
	dirMode, fileMode = 0o750, 0o640
)

// NewDir returns the store in the directory root, which need not exist. It does not access the file system.
func NewDir(root string) Store {
	return &dir{root: filepath.Clean(root), running: make(Limiter, MaxRunning)}
}

func (d *dir) path(name string) string { return filepath.Join(d.root, filepath.FromSlash(name)) }

// Create implements Store. It links a complete file to the name, because a link, unlike a rename, fails if that exists.
func (d *dir) Create(ctx context.Context, name string, data []byte) error {
	return changeInterruptibly(ctx, d.running, func() error { return d.create(d.path(name), data) })
}

func (d *dir) create(path string, data []byte) error {
	if err := makeDir(d.path(tempDir)); err != nil {
		return err
	}
	d.sweep.Do(d.removeOldTempFiles)
	f, err := os.CreateTemp(d.path(tempDir), "")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.Write(data)
	_ = f.Chmod(fileMode) // Some shared file systems have no modes. The file is private if this fails.
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := makeDir(filepath.Dir(path)); err != nil {
		return err
	}
	if err := os.Link(f.Name(), path); err != nil {
		return err
	}
	return syncDir(filepath.Dir(path))
}

// makeDir creates a directory and its parents durably, unless it exists.
func makeDir(path string) error {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := makeDir(filepath.Dir(path)); err != nil {
		return err
	}
	if err := os.Mkdir(path, dirMode); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return syncDir(filepath.Dir(path))
}

func syncDir(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// removeOldTempFiles ignores errors, because the files only waste space.
func (d *dir) removeOldTempFiles() {
	if info, err := os.Lstat(d.path(tempDir)); err != nil || !info.IsDir() { // A symlink could point outside the store.
		return
	}
	entries, _ := os.ReadDir(d.path(tempDir))
	for _, entry := range entries {
		info, err := entry.Info()
		if err == nil && isTempName(entry.Name()) && time.Since(info.ModTime()) > maxTempAge {
			_ = os.Remove(filepath.Join(d.path(tempDir), entry.Name()))
		}
	}
}

// isTempName reports whether os.CreateTemp may have chosen the name.
func isTempName(name string) bool { return strings.Trim(name, "0123456789") == "" }

// Get implements Store.
func (d *dir) Get(ctx context.Context, name string) ([]byte, error) {
	return Interruptibly(ctx, d.running, func() ([]byte, error) {
		f, err := os.Open(d.path(name))
		if err != nil {
			return nil, err
		}
		defer f.Close()
		info, err := f.Stat()
		if err != nil {
			return nil, err
		}
		if info.Size() > MaxObjectBytes {
			return nil, ErrTooLarge
		}
		data := make([]byte, info.Size())
		_, err = io.ReadFull(f, data)
		return data, err
	})
}

// List implements Store. It leaves out what the store or its file system keeps in the root for its own purposes.
func (d *dir) List(ctx context.Context, name string) ([]string, error) {
	return Interruptibly(ctx, d.running, func() (names []string, _ error) {
		entries, err := os.ReadDir(d.path(name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, entry := range entries {
			switch {
			case name == "" && d.isInternal(entry):
			case entry.IsDir():
				names = append(names, entry.Name()+"/")
			default:
				names = append(names, entry.Name())
			}
		}
		slices.Sort(names)
		return names, nil
	})
}

// Sizes implements Store.
func (d *dir) Sizes(ctx context.Context, name string) (map[string]int64, error) {
	return Interruptibly(ctx, d.running, func() (map[string]int64, error) {
		entries, err := os.ReadDir(d.path(name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		sizes := map[string]int64{}
		for _, entry := range entries {
			switch info, err := entry.Info(); {
			case errors.Is(err, fs.ErrNotExist): // It has just been deleted.
			case err != nil:
				return nil, err
			case !info.IsDir():
				sizes[entry.Name()] = info.Size()
			}
		}
		return sizes, nil
	})
}

// Available implements Store.
func (d *dir) Available(ctx context.Context) (int64, error) {
	return Interruptibly(ctx, d.running, func() (int64, error) { return vfs.OS{}.Available(d.root), nil })
}

// isInternal reports whether an entry of the root is not part of the store. A directory that is named like tempDir
// counts only if it has no foreign files.
func (d *dir) isInternal(entry fs.DirEntry) bool {
	if entry.Name() != tempDir {
		return entry.Name() == "lost+found" || entry.Name() == ".snapshot"
	}
	files, err := os.ReadDir(d.path(tempDir))
	return err == nil && !slices.ContainsFunc(files, func(f fs.DirEntry) bool { return !isTempName(f.Name()) })
}

// Delete implements Store.
func (d *dir) Delete(ctx context.Context, name string) error {
	return changeInterruptibly(ctx, d.running, func() error {
		path := d.path(name)
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for path = filepath.Dir(path); path != d.root && os.Remove(path) == nil; { // That fails unless it is empty.
			path = filepath.Dir(path)
		}
		return nil
	})
}
