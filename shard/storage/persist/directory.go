package persist

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// The functions in this file work directly on a directory of a disk. No Store may have the directory open.

// storeFileName matches the names of all files that a Store creates.
var storeFileName = regexp.MustCompile(
	`^(LOCK|identity|bounds|condition|[0-9a-f]{16}\.(log|mark)|` +
		`\d{4}-[prb]\d+((-[0-9a-f]{16}){2}\.checkpoint)?)(\.new|\.damaged)?$`)

// CreatedAt returns when a Store was first opened in dir. ok is false if that has never happened.
func CreatedAt(disk vfs.Disk, dir string) (at time.Time, ok bool) {
	info, err := disk.Stat(filepath.Join(dir, identityName))
	if err != nil {
		return at, false
	}
	return info.ModTime(), true
}

// HasUnrelatedFiles reports whether dir has never held a Store and contains files that belong to something else.
func HasUnrelatedFiles(disk vfs.Disk, dir string) bool {
	if _, ok := CreatedAt(disk, dir); ok {
		return false
	}
	entries, _ := disk.ReadDir(dir) // Opening the store reports the error.
	for _, e := range entries {
		if name := e.Name(); !storeFileName.MatchString(name) && name != "lost+found" && !strings.HasPrefix(name, ".") {
			return true
		}
	}
	return false
}

// ReleaseReserved frees the disk space that was reserved beyond the end of the log segments in dir, by truncating each
// segment to its current size.
func ReleaseReserved(disk vfs.Disk, dir string) error {
	entries, err := disk.ReadDir(dir)
	for _, e := range entries {
		if info, statErr := e.Info(); statErr == nil && storeFileName.MatchString(e.Name()) &&
			filepath.Ext(e.Name()) == ".log" {
			err = errors.Join(err, truncateUnsynced(disk, filepath.Join(dir, e.Name()), info.Size()))
		}
	}
	return err
}

// truncateUnsynced sets the size of a file without making the change durable.
func truncateUnsynced(disk vfs.Disk, path string, size int64) error {
	f, err := disk.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Truncate(size), f.Close())
}

// Remove deletes the files of a Store, and then dir itself. Any other file is left in place and makes Remove fail. The
// identity file is deleted last, so that CreatedAt still finds a directory whose removal was interrupted.
func Remove(disk vfs.Disk, dir string) error {
	entries, err := disk.ReadDir(dir)
	for _, e := range entries {
		if storeFileName.MatchString(e.Name()) && e.Name() != identityName {
			err = errors.Join(err, disk.Remove(filepath.Join(dir, e.Name())))
		}
	}
	if err != nil {
		return err
	}
	return errors.Join(disk.Remove(filepath.Join(dir, identityName)), disk.Remove(dir))
}
