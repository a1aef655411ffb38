package lifecycle

import (
	"context"
	"errors"
	"math"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/storage/persist"
)

// Maintain starts whichever background work is due: a checkpoint, the expiry of transaction outcomes, and the removal
// of outdated data directories. It is called about once a second.
func (s *Storage) Maintain(env *saga.Env, commandCount func() uint64) {
	s.checkpointIfDue(env.Shards, commandCount)
	s.expireOutcomes()
	s.pruneSetAside(env.Topology.Load())
}

// checkpointIfDue starts a checkpoint of the shards if the log has grown large enough.
func (s *Storage) checkpointIfDue(shards []*shard.Handle, commandCount func() uint64) {
	if cfg := s.settings.Load(); s.store != nil && s.store.CheckpointDue(cfg.GrowthPercent, cfg.MinBytes) {
		s.StartCheckpoint(shards, commandCount)
	}
}

const (
	// expireOutcomesAfter is how many bytes the log grows between two calls to changelog.Log.ExpireOutcomes. It limits
	// the number of finished transactions that a restarted node has to remember.
	expireOutcomesAfter = 4 << 20
	// expiryCostFactor limits the overhead of expiry. If a call to ExpireOutcomes writes n bytes, the log must grow by
	// at least expiryCostFactor*n bytes before the next call.
	expiryCostFactor = 4
)

// expireOutcomes marks old transaction outcomes in the on-disk log as obsolete, once the log has grown enough since the
// last expiry. It is called about once a second.
func (s *Storage) expireOutcomes() {
	if s.store == nil || s.store.Full() {
		return
	}
	next := s.nextExpiry.Load()
	if s.log.Last() < max(next, expireOutcomesAfter) || !s.nextExpiry.CompareAndSwap(next, math.MaxUint64) {
		return
	}
	s.wg.Go(func() {
		cost := s.log.ExpireOutcomes(s.options.Outcomes)
		s.log.Flush()
		s.nextExpiry.Store(s.log.Last() + max(expireOutcomesAfter, expiryCostFactor*cost))
	})
}

// StartCheckpoint checkpoints the shards in the background, so that older log segments can be deleted. It returns false
// if a checkpoint is already running. Without an on-disk log, it does nothing and returns true.
func (s *Storage) StartCheckpoint(shards []*shard.Handle, commandCount func() uint64) bool {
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

// HasExpiredOutcomes reports whether the node has begun to expire the transaction outcomes in its log.
func (s *Storage) HasExpiredOutcomes() bool { return s.nextExpiry.Load() != 0 }

// CheckpointPromoted implements recovery.Storage.
func (s *Storage) CheckpointPromoted(ctx context.Context, shards []*shard.Handle, commandCount func() uint64) error {
	return persist.CheckpointPromoted(ctx, s.store, shards, commandCount)
}
