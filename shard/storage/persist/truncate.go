package persist

import (
	"errors"
	"fmt"
	"slices"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Truncate truncates the log in a directory at position, which must be the end of a frame. end is the log's previous
// last position; new records get positions after it. No Store may have the directory open. A crash during Truncate is
// harmless, provided that Truncate is called again.
func Truncate(fs vfs.FS, position, end uint64) error {
	names, err := fs.List()
	if err != nil {
		return err
	}
	l := &loader{opts: Options{FS: fs}}
	if err := l.find(names); err != nil {
		return err
	}
	if len(l.segments) == 0 || l.segments[0].start > position {
		return fmt.Errorf("the log no longer contains position %d", position)
	}
	if slices.Contains(names, boundsName) { // The next Open records new bounds.
		if err := fs.Remove(boundsName); err != nil {
			return err
		}
	}
	if err := fs.SyncDir(); err != nil {
		return err
	}
	// Only the checkpoint of a promoted shard can be newer than a recovery point, and it has replaced no other file.
	for _, name := range names {
		if _, at, ok := parseCheckpointName(name); ok && at > position {
			if err := errors.Join(fs.Remove(name), fs.SyncDir()); err != nil {
				return err
			}
		}
	}
	for _, seg := range slices.Backward(l.segments) {
		if seg.start <= position {
			return l.truncateSegment(seg, position, end)
		}
		if err := errors.Join(fs.Remove(seg.name()), fs.SyncDir()); err != nil {
			return err
		}
	}
	return nil
}

// truncateSegment truncates seg at position. All later segments must already have been removed.
func (l *loader) truncateSegment(seg segment, position, end uint64) error {
	f, err := l.open(seg)
	if f != nil {
		defer f.close()
	}
	for next := (frame{}); err == nil && next.end <= position; next, err = f.next() {
		seg.size = f.offset
	}
	if err != nil && !errors.Is(err, errNoFrame) {
		return err
	}
	if err := l.opts.FS.Truncate(seg.name(), seg.size); err != nil {
		return err
	}
	file, err := l.opts.FS.Append(seg.name())
	if err != nil {
		return err
	}
	_, err = file.Write(appendFrame(nil, end, min(position, end)))
	return errors.Join(err, file.Sync(), file.Close())
}
