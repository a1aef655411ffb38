package lifecycle

import (
	"context"
	"errors"

	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/storage/persist"
)

// Maintain starts whichever background work is due: a checkpoint, and the removal of outdated data directories.
// It is called about once a second.
func (s *Storage) Maintain(shards *shardtable.Table, commandCount func() uint64) {
	s.checkpointIfDue(shards.List(), commandCount)
	s.pruneSetAside(shards.Topology.Load())
}

// checkpointIfDue starts a checkpoint of the shards if the log has grown large enough.
func (s *Storage) checkpointIfDue(shards *shard.List, commandCount func() uint64) {
	if cfg := s.settings.Load(); s.store != nil && s.store.CheckpointDue(cfg.GrowthPercent, cfg.MinBytes) {
		s.StartCheckpoint(shards, commandCount)
	}
}

// StartCheckpoint checkpoints the shards in the background, so that older log segments can be deleted. It returns false
// if a checkpoint is already running. Without an on-disk log, it does nothing and returns true.
func (s *Storage) StartCheckpoint(shards *shard.List, commandCount func() uint64) bool {
	if s.store == nil {
		return true
	}
	if !s.checkpointing.CompareAndSwap(false, true) {
		return false
	}
	s.wg.Go(func() {
		defer s.checkpointing.Store(false)
		err := s.store.Checkpoint(s.ctx, shards, commandCount)
		if err != nil && s.ctx.Err() == nil && !errors.Is(err, persist.ErrRunning) {
			s.logger.Error("checkpoint failed; the on-disk log keeps growing", "error", err)
		}
	})
	return true
}

// CheckpointPromoted implements recovery.Storage.
func (s *Storage) CheckpointPromoted(ctx context.Context, shards []*shard.Handle, commandCount func() uint64) error {
	return persist.CheckpointPromoted(ctx, s.store, shards, commandCount)
}
