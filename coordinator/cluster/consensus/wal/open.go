package wal

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math"

	"github.com/troupedb/troupe/shard/storage/framing"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Open reads the log in dir, or creates one if there is none.
func Open(dir vfs.FS) (*Log, error) {
	l := &Log{dir: dir}
	_ = dir.Remove(tempName) // A crash may have left it behind. It only takes up space.
	b, err := dir.ReadFile(fileName)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		err = l.rewrite()
	case err == nil:
		if err := l.replay(b); err != nil {
			return nil, err
		}
		err = l.resume(int64(len(b)))
	}
	if err != nil {
		return nil, fmt.Errorf("wal: %w", err)
	}
	return l, nil
}

// SetAside renames the log in dir, which Open has found to be corrupt, so that the next Open creates an empty one.
func SetAside(dir vfs.FS) error { return dir.Rename(fileName, SetAsideName) }

// replay reconstructs the state from the contents of the file, and measures a torn write at its end. The first frame
// cannot be torn, because it was synced before the file got its name.
func (l *Log) replay(file []byte) error {
	rest, hasMagic := bytes.CutPrefix(file, []byte(magic))
	corrupt := func(reason string) error {
		return fmt.Errorf("%w: %s: %s at byte %d of %d", ErrCorrupt, fileName, reason, len(file)-len(rest), len(file))
	}
	if !hasMagic {
		return corrupt("wrong magic number")
	}
	f, ok := framing.Parse(rest, 1, math.MaxInt64)
	if !ok {
		return corrupt("invalid first frame")
	}
	for ok {
		if !l.state.replay(f.Body) {
			return corrupt("invalid record")
		}
		rest, l.end = rest[f.Size():], f.End
		f, ok = framing.Parse(rest, l.end, math.MaxInt64)
		ok = ok && f.End == l.end+uint64(f.Size())
	}
	if !framing.IsTornWrite(rest, l.end) {
		return corrupt("invalid frame")
	}
	l.truncated = int64(len(rest))
	return nil
}

// resume prepares a replayed file of the given size for appending.
func (l *Log) resume(size int64) (err error) {
	if l.truncated > 0 {
		if err := l.dir.Truncate(fileName, size-l.truncated); err != nil {
			return err
		}
	}
	// The records have been replayed, so they must be durable even if the previous process failed to sync them, or to
	// sync the renaming of the file.
	if err := l.dir.Resync(fileName, func(int64) error { return nil }); err != nil {
		return err
	}
	if err := l.dir.SyncDir(); err != nil {
		return err
	}
	l.file, err = l.dir.Append(fileName)
	return err
}
