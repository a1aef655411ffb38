package persist

import (
	"context"
	"errors"
	"slices"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// After a failed sync, the operating system may never write the affected data, but it usually still has the data in its
// cache. The store therefore reads the affected segments, verifies them and writes them to new files. If the segments
// turn out to be damaged, the store takes checkpoints of all shards instead. Checkpoints are only the fallback because
// they wait for sagas, which may in turn be waiting for the log to commit.

// rewriteSegments rewrites the segments that may not be durable. It skips the last segment, which must have been
// started after the failure. It returns ErrCorrupt if a segment is no longer readable.
func (s *Store) rewriteSegments() error {
	sy := &s.syncer
	sy.syncMu.Lock()
	defer sy.syncMu.Unlock()
	s.mu.Lock()
	segments := slices.Clone(s.segments)
	sy.mu.Lock()
	retired, lastDurable := sy.retired, sy.durableAtFailure
	sy.retired = nil
	sy.mu.Unlock()
	s.mu.Unlock()
	for _, f := range retired {
		_ = f.Close() // its contents are about to be rewritten
	}
	for i, seg := range segments[:len(segments)-1] {
		if segments[i+1].start <= lastDurable {
			continue
		}
		if err := rewriteSegment(s.opts.FS, seg); err != nil {
			return err
		}
	}
	return s.opts.FS.SyncDir()
}

func rewriteSegment(fs vfs.FS, seg segment) error {
	b, err := fs.ReadFile(seg.name())
	if err != nil {
		return errors.Join(ErrCorrupt, err)
	}
	b = b[:min(int64(len(b)), seg.size)]
	if _, lost := intactFrames(b, journalMagic, false); lost > 0 || int64(len(b)) < seg.size {
		return corrupt(seg.name(), 0, "part of the segment was never written")
	}
	name := seg.name() + tempSuffix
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
	return fs.Rename(name, seg.name())
}

// untilSyncFails returns a context that is canceled when a sync fails. Sagas cannot finish after such a failure, so a
// checkpoint must stop waiting for them. Only one such context may be in use at a time.
func (sy *syncer) untilSyncFails(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	sy.mu.Lock()
	defer sy.mu.Unlock()
	sy.abort = cancel
	if sy.state == stateFailed {
		cancel()
	}
	return ctx, cancel
}
