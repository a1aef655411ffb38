package persist

import (
	"context"
	"errors"
	"slices"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// After a failed sync, the operating system may never write the affected data, but it usually still has the data in its
// cache. The store therefore reads the affected segments, verifies them and writes them to new files. Only if they are
// damaged does it need checkpoints of all shards. Checkpoints are the fallback because they wait for sagas, which may
// in turn be waiting for the log to commit.

// rewriteSegments rewrites the segments that may not be durable, except for the last one, which must have been started
// after the failure. It returns ErrCorrupt if a segment is no longer readable.
func (s *Store) rewriteSegments() error {
	y := &s.syncer
	y.syncMu.Lock()
	defer y.syncMu.Unlock()
	s.mu.Lock()
	segments := slices.Clone(s.segments)
	y.mu.Lock()
	retired, lastDurable := y.retired, y.durableAtFailure
	y.retired = nil
	y.mu.Unlock()
	s.mu.Unlock()
	for _, f := range retired {
		_ = f.Close() // its contents are about to be rewritten
	}
	for i, g := range segments[:len(segments)-1] {
		if segments[i+1].start <= lastDurable {
			continue
		}
		if err := rewriteSegment(s.o.FS, g); err != nil {
			return err
		}
	}
	return s.o.FS.SyncDir()
}

func rewriteSegment(fs vfs.FS, g segment) error {
	b, err := fs.ReadFile(g.name())
	if err != nil {
		return errors.Join(ErrCorrupt, err)
	}
	b = b[:min(int64(len(b)), g.size)]
	if _, lost := intactFrames(b, logMagic, false); lost > 0 || int64(len(b)) < g.size {
		return corrupt(g.name(), 0, "part of the segment was never written")
	}
	name := g.name() + tempSuffix
	f, err := fs.Create(name)
	if err != nil {
		return err
	}
	if _, err = f.Write(b); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		_ = fs.Remove(name)
		return err
	}
	return fs.Rename(name, g.name())
}

// untilSyncFails returns a context that is canceled when a sync fails, so that a checkpoint does not wait for sagas
// that can then no longer finish. Only one such context may be in use at a time.
func (y *syncer) untilSyncFails(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	y.mu.Lock()
	defer y.mu.Unlock()
	if y.abort = cancel; y.state == stateFailed {
		cancel()
	}
	return ctx, cancel
}
