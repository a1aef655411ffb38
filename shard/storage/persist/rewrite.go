package persist

import (
	"context"
	"errors"
	"slices"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// After a sync has failed the system may never write what that was to write, but mostly still has it in its cache. So the store reads
// these segments, checks them, and writes them to new files. Only if they are damaged it needs checkpoints of all shards. These are
// the second choice, as they wait for sagas, which may wait for the log to be safe.

// rewrite writes the segments anew that may not be durable, but for the last one, which must have begun after the failure.
// It returns ErrCorrupt if one does not read any more.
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
		_ = f.Close() // what it has is written anew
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
		return corrupt(g.name(), 0, "a part of it was not written")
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

// whileTrusted returns a context that ends when a sync fails, so that a checkpoint does not wait for sagas which cannot end then.
// One at a time may be in use.
func (y *syncer) untilSyncFails(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	y.mu.Lock()
	defer y.mu.Unlock()
	if y.abort = cancel; y.state == stateFailed {
		cancel()
	}
	return ctx, cancel
}
