package persist

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
)

// checkpointState tracks checkpoint rounds. A round takes a checkpoint of every shard.
type checkpointState struct {
	running sync.Mutex // held during a round

	mu    sync.Mutex
	stats Stats
}

// Stats describes the most recent checkpoint round and log sync.
type Stats struct {
	Running      bool
	Started      time.Time     // start of the last round; zero if there has been none
	Duration     time.Duration // duration of the last finished round
	Err          error         // error of the last finished round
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

// CheckpointDue reports whether a checkpoint round should start. That is the case after a failed sync, or if the log is
// larger than both minBytes and the given percentage of the last checkpoints. A percent of 0 disables the size trigger.
func (s *Store) CheckpointDue(percent, minBytes int64) bool {
	st := s.Stats()
	if st.Running || st.Err != nil && now(s.o.Driver).Sub(st.Started) < checkpointRetryDelay {
		return false
	}
	return s.syncer.syncFailed() || percent > 0 && s.Bytes() > max(minBytes, st.Bytes/100*percent)
}

// ErrRunning means that a checkpoint round is already in progress.
var ErrRunning = errors.New("a checkpoint is already in progress")

// Checkpoint takes a checkpoint of each shard on this node in turn, while the shards keep serving, and then removes the
// part of the log that is no longer needed. commandCount is used as shard.SnapshotOptions.CommandCount.
func (s *Store) Checkpoint(ctx context.Context, shards []*shard.Handle, commandCount func() uint64) error {
	r := &s.checkpoints
	if !r.running.TryLock() {
		return ErrRunning
	}
	defer r.running.Unlock()
	began := now(s.o.Driver)
	r.mu.Lock()
	r.stats.Running, r.stats.Started = true, began
	r.mu.Unlock()
	bytes, keys, err := s.checkpointAll(ctx, shards, commandCount)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stats.Running, r.stats.Duration, r.stats.Err = false, now(s.o.Driver).Sub(began), err
	if err == nil {
		r.stats.Bytes, r.stats.Keys = bytes, keys
	}
	return err
}

// CheckpointPromoted takes checkpoints of shards whose initial data is not in the log, as after a promotion.
// Afterwards, Truncate must never be called with a position that the log had reached before CheckpointPromoted
// returned.
func CheckpointPromoted(ctx context.Context, s *Store, shards []*shard.Handle, commandCount func() uint64) error {
	s.checkpoints.running.Lock()
	defer s.checkpoints.running.Unlock()
	for _, h := range shards {
		a, _, err := s.checkpoint(ctx, h, commandCount)
		if err == nil {
			_, err = publish(s.o.FS, a)
		}
		if err != nil && !errors.Is(err, shard.ErrGone) {
			return err
		}
	}
	return nil
}

func (s *Store) checkpointAll(
	ctx context.Context, shards []*shard.Handle, commandCount func() uint64,
) (bytes int64, keys int, err error) {
	all := false                    // every shard has a checkpoint from this round
	failed := s.syncer.syncFailed() // checked before rotating, so that the last segment is newer than the failure
	needed, err := s.rotate()
	if err != nil {
		return 0, 0, err
	}
	if failed {
		switch cut, rewriteErr := needed, s.rewriteSegments(); {
		case rewriteErr == nil:
			s.finishRecovery(true)
		case !errors.Is(rewriteErr, ErrCorrupt):
			return 0, 0, rewriteErr
		default:
			s.syncer.setState(stateRecovering)
			// Recovery succeeds only if every shard gets a checkpoint that needs nothing from before the rotation.
			// Otherwise the damaged part of the log is still needed.
			defer func() { s.finishRecovery(all && err == nil && needed == cut) }()
		}
	}
	if s.o.Outcomes != nil {
		for _, id := range s.o.Outcomes() {
			s.o.Log.RewriteCommit(id)
		}
	}
	var made []checkpointMeta
	done := make([]bool, len(shards))
	for _, h := range shards {
		a, size, err := s.checkpoint(ctx, h, commandCount)
		switch {
		case errors.Is(err, shard.ErrGone):
			continue
		case err != nil:
			return 0, 0, err
		}
		done[h.Index] = true
		made = append(made, a)
		needed, bytes, keys = min(needed, a.LogNeededFrom), bytes+size, keys+a.Keys
	}
	if s.o.AwaitRecoveryPoint != nil {
		if err := s.o.AwaitRecoveryPoint(ctx); err != nil {
			return 0, 0, err
		}
	}
	names, err := publish(s.o.FS, made...)
	if err != nil {
		return 0, 0, err
	}
	for _, h := range shards {
		moving := false
		h.Call(func(e *engine.Engine) { moving = e.Closed() == done[h.Index] || e.Importing(0) })
		if moving { // the shard has moved or is arriving, so its data may be only in the log
			return bytes, keys, nil
		}
	}
	// If a shard has left this node, the record of that must be durable before the shard's checkpoint is removed.
	if err := s.syncTo(s.log.Last()); err != nil {
		return 0, 0, err
	}
	all = true
	if err := s.removeOldCheckpoints(names); err != nil {
		return 0, 0, err
	}
	return bytes, keys, s.removeSegments(needed)
}
