package persist

import (
	"errors"
	"fmt"
	"slices"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Rewind cuts off the log in a directory at a position at which a frame ends. No Store may be open. A crash meanwhile does no
// harm if Rewind is called again. The next records have positions after end, which is how far the log was.
func Truncate(fs vfs.FS, position, end uint64) error {
	names, err := fs.List()
	if err != nil {
		return err
	}
	l := &loader{o: Options{FS: fs}}
	if err := l.find(names); err != nil {
		return err
	}
	for n, at := range l.checkpoints { // any will do
		if at > position {
			return fmt.Errorf("%s is of a later moment than position %d", checkpointName(n, at), position)
		}
	}
	if len(l.segments) == 0 || l.segments[0].start > position {
		return fmt.Errorf("the log does not have position %d any more", position)
	}
	for _, g := range slices.Backward(l.segments) {
		if g.start <= position {
			return l.truncateSegment(g, position, end)
		}
		if err := errors.Join(fs.Remove(g.name()), fs.SyncDir()); err != nil {
			return err
		}
	}
	return nil
}

// rewind cuts off the last segment.
func (l *loader) truncateSegment(g segment, position, end uint64) error {
	f, err := l.open(g)
	if f != nil {
		defer f.close()
	}
	for next := (frame{}); err == nil && next.end <= position; next, err = f.next() {
		g.size = f.offset
	}
	if err != nil && !errors.Is(err, errNoFrame) {
		return err
	}
	if err := l.o.FS.Truncate(g.name(), g.size); err != nil {
		return err
	}
	file, err := l.o.FS.Append(g.name())
	if err != nil {
		return err
	}
	_, err = file.Write(appendFrame(nil, end, min(position, end)))
	return errors.Join(err, file.Sync(), file.Close())
}
