package audit

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// FileName is the name of the current file. Older files have the suffixes ".1", ".2" and so on, and ".1" is the newest.
const FileName = "audit.log"

const (
	// maxFileBytes is the size from which the next write starts a new file.
	maxFileBytes = 16 << 20
	// maxOldFiles is the number of older files that are kept.
	maxOldFiles = 4
	// maxReadBytes is how much of the end of the file readLatest reads.
	maxReadBytes = 1 << 20
)

// appendEntries durably appends entries to the file in dir. The file does not stay open, so that an operator may move
// it at any time.
func appendEntries(disk vfs.Disk, dir string, entries []Entry) error {
	path := filepath.Join(dir, FileName)
	if info, err := disk.Stat(path); err == nil && info.Size() >= maxFileBytes {
		if err := rotate(disk, path); err != nil {
			return err
		}
	}
	f, err := disk.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	size, err := appendLines(f, entries)
	if err := cmp.Or(err, f.Close()); err != nil || size > 0 {
		return err
	}
	return disk.SyncDir(dir)
}

// appendLines writes one line for each entry, and syncs f. It returns the size that f had before.
func appendLines(f vfs.Handle, entries []Entry) (size int64, err error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	size = info.Size()
	var lines bytes.Buffer
	if size > 0 {
		var last [1]byte
		if _, err := f.ReadAt(last[:], size-1); err != nil {
			return size, err
		}
		if last[0] != '\n' { // A crash or a full disk has left an incomplete line, which must not spoil the next one.
			lines.WriteByte('\n')
		}
	}
	encoder := json.NewEncoder(&lines)
	encoder.SetEscapeHTML(false)
	for i := range entries {
		if err := encoder.Encode(&entries[i]); err != nil {
			return size, err
		}
	}
	if _, err := f.Write(lines.Bytes()); err != nil {
		return size, err
	}
	return size, f.Sync()
}

// readLatest returns the entries at the end of the file in dir. It skips incomplete lines.
func readLatest(disk vfs.Disk, dir string) (entries []Entry, err error) {
	f, err := vfs.Open(disk, filepath.Join(dir, FileName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.NewSectionReader(f, max(0, info.Size()-maxReadBytes), maxReadBytes))
	for line := range bytes.Lines(text) {
		var e Entry
		if json.Unmarshal(line, &e) == nil {
			entries = append(entries, e)
		}
	}
	return entries, err
}

// rotate gives each file the next higher suffix, which replaces the oldest file.
func rotate(disk vfs.Disk, path string) error {
	for n := maxOldFiles - 1; n > 0; n-- {
		err := disk.Rename(fmt.Sprint(path, ".", n), fmt.Sprint(path, ".", n+1))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return disk.Rename(path, path+".1")
}
