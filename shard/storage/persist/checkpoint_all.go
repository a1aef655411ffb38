package persist

import (
	"context"
	"errors"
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
	Keys         int           // number of keys in the checkpoints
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

// CheckpointDue reports whether a checkpoint round should start. A round is due after a failed sync or a rollback, or
// when the journal is larger than both minBytes and the given percentage of the last round's total size. A percent of 0
// disables the size trigger. No round is due while one is running, or within checkpointRetryDelay of the start of a
// failed one.
func (s *Store) CheckpointDue(percent, minBytes int64) bool {
	st := s.Stats()
	if st.Running || st.Err != nil && time.Since(st.Started) < checkpointRetryDelay {
		return false
	}
	return s.syncer.syncFailed() || s.rolledBack && st.Rounds == 0 ||
		percent > 0 && s.Bytes() > max(minBytes, st.Bytes/100*percent)
}

// ErrRunning means that a checkpoint round is already in progress.
var ErrRunning = errors.New("a checkpoint is already in progress")

// Checkpoint takes a checkpoint of each shard on this node in turn, while the shards keep serving, and then removes the
// part of the journal that is no longer needed. If a shard arrives or leaves during the round, nothing is removed.
// commandCount is used as shard.SnapshotOptions.CommandCount.
func (s *Store) Checkpoint(ctx context.Context, shards *shard.List, commandCount func() uint64) error {
	state := &s.checkpoints
	if !state.running.TryLock() {
		return ErrRunning
	}
	defer state.running.Unlock()
	start := time.Now()
	state.mu.Lock()
	state.stats.Running, state.stats.Started = true, start
	state.stats.Rounds++
	state.mu.Unlock()
	bytes, keys, err := s.checkpointAll(ctx, shards, commandCount)
	state.mu.Lock()
	defer state.mu.Unlock()
	state.stats.Running, state.stats.Duration, state.stats.Err = false, time.Since(start), err
	if err == nil {
		state.stats.Bytes, state.stats.Keys, state.stats.Failures = bytes, keys, 0
	} else {
		state.stats.Failures++
	}
	return err
}

// CheckpointPromoted takes checkpoints of shards whose initial data is not in the log, as after a promotion. It removes
// no older files, so a rollback can still undo the promotion.
func CheckpointPromoted(ctx context.Context, s *Store, shards []*shard.Handle, commandCount func() uint64) error {
	s.checkpoints.running.Lock()
	defer s.checkpoints.running.Unlock()
	for _, h := range shards {
		meta, _, err := s.checkpoint(ctx, h, commandCount)
		if err == nil {
			_, err = publish(s.opts.FS, meta)
		}
		if err != nil && !errors.Is(err, shard.ErrShardMoved) {
			return err
		}
	}
	return nil
}

func (s *Store) checkpointAll(
	ctx context.Context, shards *shard.List, commandCount func() uint64,
) (bytes int64, keys int, err error) {
	complete := false               // every shard has a checkpoint from this round
	failed := s.syncer.syncFailed() // checked before rotating, so that the last segment is newer than the failure
	neededFrom, err := s.rotate()
	if err != nil {
		return 0, 0, err
	}
	if failed {
		switch rewriteErr := s.rewriteSegments(); {
		case rewriteErr == nil:
			s.finishRecovery(true)
		case !errors.Is(rewriteErr, ErrCorrupt):
			return 0, 0, rewriteErr
		default:
			s.syncer.setState(stateRecovering)
			// Unless every shard gets a checkpoint, the damaged part of the log is still needed.
			defer func() { s.finishRecovery(complete && err == nil) }()
		}
	}
	var written []checkpointMeta
	done := map[int]bool{}
	for _, h := range shards.All() {
		meta, size, err := s.checkpoint(ctx, h, commandCount)
		switch {
		case errors.Is(err, shard.ErrShardMoved):
			continue
		case err != nil:
			return 0, 0, err
		}
		done[h.Index] = true
		written = append(written, meta)
		bytes, keys = bytes+size, keys+meta.Keys
	}
	if s.opts.AwaitRecoveryPoint != nil {
		if err := s.opts.AwaitRecoveryPoint(ctx); err != nil {
			return 0, 0, err
		}
	}
	names, err := publish(s.opts.FS, written...)
	if err != nil {
		return 0, 0, err
	}
	for _, h := range shards.All() { // A split may have added a shard in the meantime.
		if state := h.State(); state.Closed == done[h.Index] || state.Importing {
			// The shard has closed since its checkpoint, is open without one, or is arriving. Its data may be only in
			// the log.
			return bytes, keys, nil
		}
	}
	// If a shard has left this node, its Closed record must be durable before its checkpoint is removed.
	s.log.Flush()
	if err := s.syncTo(s.offset()); err != nil {
		return 0, 0, err
	}
	complete = true
	if err := s.removeOldCheckpoints(names); err != nil {
		return 0, 0, err
	}
	return bytes, keys, s.removeSegments(neededFrom)
}
