package persist

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/syncutil"
	"github.com/troupedb/troupe/shard"
)

// checkpointState tracks checkpoint rounds. A round takes a checkpoint of every shard.
type checkpointState struct {
	running syncutil.LongMutex // held during a round

	mu    sync.Mutex
	stats Stats
	owed  bool // a round is due whatever the journal's size, because of a rollback or a postponed round
}

// Stats describes the most recent checkpoint round and log sync.
type Stats struct {
	Running      bool
	Started      time.Time     // start of the last round; zero if there has been none
	Duration     time.Duration // duration of the last finished round
	Err          error         // error of the last finished round
	Rounds       int           // number of rounds that have been started
	Failures     int           // number of rounds that have failed since the last successful one
	Bytes        int64         // total size of the checkpoints
	Keys         int           // number of keys in the checkpoints of the node's own shards
	SyncDuration time.Duration // duration of the last log sync
}

// Stats returns the current statistics.
func (s *Store) Stats() Stats {
	s.checkpoints.mu.Lock()
	defer s.checkpoints.mu.Unlock()
	st := s.checkpoints.stats
	st.SyncDuration = time.Duration(s.syncer.lastDuration.Load())
	return st
}

// checkpointRetryDelay is the minimum time between the start of a failed checkpoint round and the next attempt.
const checkpointRetryDelay = 10 * time.Second

// CheckpointDue reports whether a checkpoint round should start. A round is due after a failed sync, a rollback or a
// postponed round, or when the journal is larger than both minBytes and the given percentage of the last round's total
// size. A percent of 0 disables the size trigger. No round is due while one is running, or within checkpointRetryDelay
// of the start of a failed one.
func (s *Store) CheckpointDue(percent, minBytes int64) bool {
	st := s.Stats()
	if st.Running || st.Err != nil && time.Since(st.Started) < checkpointRetryDelay {
		return false
	}
	s.checkpoints.mu.Lock()
	owed := s.checkpoints.owed
	s.checkpoints.mu.Unlock()
	return owed || s.syncer.syncFailed() || percent > 0 && s.Bytes() > max(minBytes, st.Bytes/100*percent)
}

// ErrRunning means that a checkpoint round is already in progress.
var ErrRunning = errors.New("a checkpoint is already in progress")

// Checkpoint takes a checkpoint of each shard and copy on this node in turn, while the shards keep serving, and then
// removes the part of the journal that is no longer needed. If a shard is arriving or changes its log, the round is
// postponed: it has no effect, and CheckpointDue asks for another. copies is nil if the node has none. commandCount is
// used as shard.SnapshotOptions.CommandCount.
func (s *Store) Checkpoint(
	ctx context.Context, shards *shard.List, copies CopyHolder, commandCount func() uint64,
) error {
	state := &s.checkpoints
	if !state.running.TryLock() {
		return ErrRunning
	}
	defer state.running.Unlock()
	start, postponed := time.Now(), !s.syncer.syncFailed() && isReceiving(shards, copies)
	state.mu.Lock()
	state.owed = true
	if postponed {
		state.mu.Unlock()
		return nil
	}
	state.stats.Running, state.stats.Started = true, start
	state.stats.Rounds++
	state.mu.Unlock()
	written, err := s.checkpointAll(ctx, shards, copies, commandCount)
	state.mu.Lock()
	defer state.mu.Unlock()
	if errors.Is(err, errNotCovered) {
		state.stats.Running = false
		return nil
	}
	state.stats.Running, state.stats.Duration, state.stats.Err = false, time.Since(start), err
	state.owed = false
	if err == nil {
		state.stats.Bytes, state.stats.Keys, state.stats.Failures = 0, 0, 0
		for _, c := range written {
			state.stats.Bytes += c.size
			if c.role == rolePrimary {
				state.stats.Keys += c.keys
			}
		}
	} else {
		state.stats.Failures++
	}
	return err
}

// errNotCovered means that some data would still depend on the old segments after a round.
var errNotCovered = errors.New("persist: the checkpoints do not cover all shards")

// isReceiving reports whether a shard or a copy has only partly arrived, so that a round would be in vain.
func isReceiving(shards *shard.List, copies CopyHolder) bool {
	return copies != nil && copies.Receiving() ||
		slices.ContainsFunc(shards.All(), func(h *shard.Handle) bool { return h.State().Importing })
}

func (s *Store) checkpointAll(
	ctx context.Context, shards *shard.List, copies CopyHolder, commandCount func() uint64,
) (written []checkpoint, err error) {
	failed := s.syncer.syncFailed() // checked before rotating, so that the last segment is newer than the failure
	neededFrom, err := s.rotate()
	if err != nil {
		return nil, err
	}
	if failed {
		switch rewriteErr := s.rewriteSegments(); {
		case rewriteErr == nil:
			s.finishRecovery(true)
		case !errors.Is(rewriteErr, ErrCorrupt):
			return nil, rewriteErr
		default:
			s.syncer.setState(stateRecovering)
			// Unless every shard gets a checkpoint, the damaged part of the log is still needed.
			defer func() { s.finishRecovery(err == nil) }()
		}
	}
	written, err = s.writeRound(ctx, shards, copies, commandCount)
	if err == nil && s.opts.AwaitRecoveryPoint != nil {
		err = s.opts.AwaitRecoveryPoint(ctx)
	}
	if err != nil {
		for _, c := range written {
			_ = s.opts.FS.Remove(c.tempName()) // Otherwise the next round or Open removes it.
		}
		return nil, err
	}
	names, err := publish(s.opts.FS, written...)
	if err != nil {
		return nil, err
	}
	// If a shard has left this node, its Closed record must be durable before its checkpoint is removed.
	s.log.Flush()
	if err := s.SyncTo(s.Offset()); err != nil {
		return nil, err
	}
	if err := s.removeOldCheckpoints(names); err != nil {
		return nil, err
	}
	return written, s.removeSegments(neededFrom)
}

// writeRound writes the checkpoints of a round, and returns them even after an error. The error is errNotCovered unless
// they include all data that was on the node when the round began and is still there.
func (s *Store) writeRound(
	ctx context.Context, shards *shard.List, holder CopyHolder, commandCount func() uint64,
) (written []checkpoint, err error) {
	copies, complete := []Copy(nil), func() bool { return true }
	if holder != nil {
		copies, complete = holder.BeginCheckpoints()
	}
	done := map[int]bool{}
	for _, h := range shards.All() {
		switch c, err := s.checkpointShard(ctx, h, commandCount); {
		case err == nil:
			written, done[h.Index] = append(written, c), true
		case !errors.Is(err, shard.ErrShardMoved):
			return written, err
		}
	}
	for _, source := range copies {
		c, err := s.checkpoint(ctx, source.key(), func(ctx context.Context, w *checkpointFile) (checkpointMeta, error) {
			return w.writeCopy(ctx, source, s.Offset)
		})
		if err != nil {
			return written, err
		}
		written = append(written, c)
	}
	// A shard's data may be only in the journal if it has closed since its checkpoint, is open without one, or is
	// arriving. A split may have added a shard in the meantime.
	if slices.ContainsFunc(shards.All(), func(h *shard.Handle) bool {
		state := h.State()
		return state.Closed == done[h.Index] || state.Importing
	}) || !complete() {
		return written, errNotCovered
	}
	return written, nil
}
