package dump

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"sync"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// File is a node's snapshot file, which holds the keys of the whole cluster. An existing file is never overwritten if
// it holds data that the cluster has not loaded. If such a file has the configured name, File uses the first of
// dump-1.rdb, dump-2.rdb and so on that is missing or obsolete. File is safe for concurrent use, except that calls to
// Write must not overlap, and neither may calls to Unloaded.
type File struct {
	disk      vfs.Disk
	dir, name string
	// used is one more than the highest index that had a file. It is maxNames until Unloaded has tried them all.
	used int

	mu      sync.Mutex
	written string            // the path of the last write
	stored  map[string]Stored // results of describe, by path; at most maxNames entries
}

const (
	// maxNames is the number of names that File tries.
	maxNames = 1000
	// tempPattern is the name pattern of a file that is being written. The writer holds a lock on the file.
	tempPattern = "troupe-temp-*.rdb"
)

// NewFile returns the File with the given name in dir.
func NewFile(disk vfs.Disk, dir, name string) *File {
	f := &File{disk: disk, dir: dir, name: name, stored: map[string]Stored{}, used: maxNames}
	f.written = f.path(0)
	return f
}

// Path returns the path of the last write, or the configured path if nothing has been written yet.
func (f *File) Path() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.written
}

// path returns the n-th path that File tries.
func (f *File) path(n int) string {
	if n == 0 {
		return filepath.Join(f.dir, f.name)
	}
	extension := filepath.Ext(f.name)
	return filepath.Join(f.dir, fmt.Sprintf("%s-%d%s", strings.TrimSuffix(f.name, extension), n, extension))
}

// inspect describes the file at a path.
func (f *File) inspect(path string) (Stored, error) {
	info, err := f.disk.Stat(path)
	if err != nil {
		return Stored{}, err
	}
	f.mu.Lock()
	s := f.stored[path]
	f.mu.Unlock()
	if s.stamp != stamp(info) || s.lineage == nil {
		s = describe(f.disk, path, info)
		f.mu.Lock()
		f.stored[path] = s
		f.mu.Unlock()
	}
	return s, nil
}

// Exists reports whether there is a file at Path.
func (f *File) Exists() bool {
	_, err := f.disk.Stat(f.Path())
	return err == nil
}

// Unloaded returns the snapshot files with data that the cluster has not loaded, given the lineage of its current data.
// It ignores a file with an alternative name, such as dump-1.rdb, unless Troupe wrote it.
func (f *File) Unloaded(current Lineage) (found []Stored) {
	// A new file takes the first free name, but moving a file away leaves a gap before the later ones.
	used := 1
	for n := 0; n < maxNames && n <= max(used, f.used); n++ {
		s, err := f.inspect(f.path(n))
		if err != nil {
			continue
		}
		if used = n + 1; (n == 0 || s.fromTroupe) && !s.obsolete(current) {
			s.Newer = s.lineage.Supersedes(current.ancestors())
			found = append(found, s)
		}
	}
	f.used = used
	return found
}

// target returns the first path that is free, or whose file is obsolete. A file with an alternative name is replaced
// only if Troupe wrote it.
func (f *File) target(current Lineage) (string, error) {
	for n := range maxNames {
		switch s, err := f.inspect(f.path(n)); {
		case errors.Is(err, fs.ErrNotExist), err == nil && (n == 0 || s.fromTroupe) && s.obsolete(current):
			return f.path(n), nil
		case err != nil:
			return "", err
		}
	}
	return "", fmt.Errorf("%s and its %d alternative names are all in use", f.path(0), maxNames-1)
}

// Write saves a snapshot, which the write function produces. current is the lineage of the snapshot's data. The old
// file stays in place until the new file is durable. If the file with the configured name had to be preserved, Write
// returns that file's path.
func (f *File) Write(ctx context.Context, current Lineage, write func(io.Writer) error) (preserved string, err error) {
	temp, err := f.disk.CreateTemp(f.dir, tempPattern)
	if err != nil {
		return "", err
	}
	defer temp.Close()               // writeAndSync has already synced it
	defer f.disk.Remove(temp.Name()) // does nothing after a successful rename
	_ = temp.Lock()                  // Without file locking, RemoveAbandoned removes nothing.
	if err := errors.Join(writeAndSync(temp, write), ctx.Err()); err != nil {
		return "", err
	}
	path, err := f.target(current)
	if err != nil {
		return "", err
	}
	if err := f.disk.Rename(temp.Name(), path); err != nil {
		return "", err
	}
	f.mu.Lock()
	f.written = path
	f.mu.Unlock()
	if path != f.path(0) {
		preserved = f.path(0)
	}
	return preserved, f.disk.SyncDir(f.dir)
}

// RemoveAbandoned removes the temporary files of saves that were interrupted by a crash. It skips files that another
// node in the same directory is still writing.
func (f *File) RemoveAbandoned() (err error) {
	entries, _ := f.disk.ReadDir(f.dir) // A directory that cannot be listed cannot be cleaned either.
	for _, e := range entries {
		if isTemp, _ := filepath.Match(tempPattern, e.Name()); !isTemp { // The only error is a malformed pattern.
			continue
		}
		temp, openErr := vfs.Open(f.disk, filepath.Join(f.dir, e.Name()))
		if openErr != nil {
			continue // The file was just renamed, or belongs to another user.
		}
		if temp.Lock() == nil {
			err = errors.Join(err, f.disk.Remove(temp.Name()))
		}
		temp.Close()
	}
	return err
}

// fileMode makes the file world-readable, as Redis's files are with the usual umask.
const fileMode = 0o644

// writeBuffer is the size of the write buffer in bytes.
const writeBuffer = 256 << 10

// bufferedFile adds io.WriterAt to a buffered writer, so that rdb.Writer can overwrite the header.
type bufferedFile struct {
	*bufio.Writer
	file io.WriterAt
}

func (b bufferedFile) WriteAt(p []byte, offset int64) (int, error) {
	if err := b.Flush(); err != nil {
		return 0, err
	}
	return b.file.WriteAt(p, offset)
}

func writeAndSync(f vfs.Handle, write func(io.Writer) error) error {
	if err := f.Chmod(fileMode); err != nil {
		return err
	}
	buffer := bufio.NewWriterSize(f, writeBuffer)
	if err := write(bufferedFile{buffer, f}); err != nil {
		return err
	}
	if err := buffer.Flush(); err != nil {
		return err
	}
	return f.Sync()
}
