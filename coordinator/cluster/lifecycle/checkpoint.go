package lifecycle

import (
	"errors"

	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/storage/persist"
)

// Maintain starts whichever background work is due: a check of the store's files, a checkpoint, and the removal of
// outdated data directories. It is called about once a second.
func (s *Storage) Maintain(shards *shardtable.Table, commandCount func() uint64) {
	s.verify()
	s.checkpointIfDue(shards.List(), commandCount)
	s.pruneSetAside(shards.Topology.Load())
}

// The node warns once its journal is larger than both minOverdueBytes and overdueFactor times the size at which a
// checkpoint is due.
const (
	overdueFactor   = 4
	minOverdueBytes = 1 << 30
)

// checkpointIfDue starts a checkpoint of the shards if the journal has grown large enough.
func (s *Storage) checkpointIfDue(shards *shard.List, commandCount func() uint64) {
	cfg := s.settings.Load()
	if s.store == nil || !s.store.CheckpointDue(cfg.GrowthPercent, cfg.MinBytes) {
		return
	}
	size, trigger := s.store.Bytes(), max(cfg.MinBytes, s.store.Stats().Bytes/100*cfg.GrowthPercent)
	if overdue := size > max(overdueFactor*trigger, minOverdueBytes); s.overdue.Swap(overdue) != overdue && overdue {
		s.logger.Warn("journal is far over its checkpoint size; a shard may be stuck in a move or a full sync",
			"bytes", size)
	}
	s.StartCheckpoint(shards, commandCount)
}

// StartCheckpoint checkpoints the shards in the background, so that older log segments can be deleted. It returns false
// if a checkpoint is already running. Without a journal, or before the node has joined, it does nothing and returns
// true.
func (s *Storage) StartCheckpoint(shards *shard.List, commandCount func() uint64) bool {
	replicas := s.replicas.Load()
	if replicas == nil {
		return true
	}
	if !s.checkpointing.CompareAndSwap(false, true) {
		return false
	}
	s.wg.Go(func() {
		defer s.checkpointing.Store(false)
		err := s.store.Checkpoint(s.ctx, shards, replicas, commandCount)
		if err != nil && s.ctx.Err() == nil && !errors.Is(err, persist.ErrRunning) {
			s.logger.Error("checkpoint failed; the on-disk log keeps growing", "error", err)
		}
	})
	return true
}
