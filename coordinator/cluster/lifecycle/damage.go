package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/troupedb/troupe/shard/storage/persist"
)

// rebuildTimeout is how long a shutdown waits for a damaged store to be rebuilt.
const rebuildTimeout = 20 * time.Second

var errOnlyCopy = errors.New("the store on disk is damaged, and this node's memory has the only current copy")

// verify checks in the background that the store of a node that has joined still has its files.
func (s *Storage) verify() {
	if s.replicas.Load() != nil && s.verifying.CompareAndSwap(false, true) {
		s.wg.Go(func() {
			defer s.verifying.Store(false)
			s.store.Verify()
		})
	}
}

// restoreDirectory implements persist.Options.RestoreDirectory.
func (s *Storage) restoreDirectory() error {
	if err := s.fs.Relock(); err != nil {
		return err
	}
	return s.restoreFiles()
}

// Salvage loads what is readable of the data that Load has found to be corrupt. If even that is inconsistent, it
// sets the directory aside and starts empty. The cluster must not depend on the data.
func (s *Storage) Salvage() error {
	damage, err := persist.Repair(s.fs, false)
	if err != nil {
		return fmt.Errorf("repair the data in %s: %w", s.dir, err)
	}
	s.logger.Warn("replicas have taken over; keeping the readable data as a stale copy", "damaged_files", len(damage))
	if err := s.load(nil); !errors.Is(err, persist.ErrCorrupt) {
		return err
	}
	path, fs, err := s.replaceDirectory()
	if err != nil {
		return fmt.Errorf("set aside the data in %s: %w", s.dir, err)
	}
	s.logger.Warn("damaged data moved aside because it cannot be loaded", "dir", path)
	s.fs, fs = fs, s.fs
	return errors.Join(fs.Close(), s.load(nil))
}

// awaitSecondCopy waits until the node's shards exist outside its memory, in its store or on replicas. It gives up
// after rebuildTimeout.
func (s *Shutdown) awaitSecondCopy(ctx context.Context, m *Member) error {
	if m == nil || !s.storage.Durable() {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, rebuildTimeout, errOnlyCopy)
	defer cancel()
	ticker := time.NewTicker(diskProbeInterval)
	defer ticker.Stop()
	for s.storage.store.Damaged() && m.ShardCount() > 0 {
		if _, err := m.Replication.HealthyReplicas(); err == nil {
			break
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-ticker.C:
		}
	}
	return nil
}
