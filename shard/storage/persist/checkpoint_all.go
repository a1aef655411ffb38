package persist

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
)

// rounds describes the checkpoints of all shards.
type checkpointState struct {
	running sync.Mutex // held during a round

	mu    sync.Mutex
	stats Stats
}

// Stats tells of the rounds of checkpoints.
type Stats struct {
	Running      bool
	Started      time.Time     // of the last round, zero: there was none
	Duration     time.Duration // the last one that has ended
	Err          error         // of the last one
	Bytes        int64         // size of the checkpoints
	Keys         int           // in them
	SyncDuration time.Duration // that the last sync of the log took
}

// Stats returns the present figures.
func (s *Store) Stats() Stats {
	s.checkpoints.mu.Lock()
	defer s.checkpoints.mu.Unlock()
	st := s.checkpoints.stats
	st.SyncDuration = time.Duration(s.syncer.lastDuration.Load())
	return st
}

// tryAgain is after what time checkpoints are tried again that have failed.
const checkpointRetryDelay = 10 * time.Second

// Due tells whether checkpoints are to be made: the log has least bytes, and so many per cent of the last ones; 0: for its
// length there are none.
func (s *Store) CheckpointDue(percent, minBytes int64) bool {
	st := s.Stats()
	if st.Running || st.Err != nil && now(s.o.Driver).Sub(st.Started) < checkpointRetryDelay {
		return false
	}
	return s.syncer.syncFailed() || percent > 0 && s.Bytes() > max(minBytes, st.Bytes/100*percent)
}

// ErrRunning means that checkpoints are being made already.
var ErrRunning = errors.New("a round of checkpoints is under way")

// Checkpoint makes a checkpoint of each shard that is on this node, one after the other, while they serve, and removes
// the part of the log that is not needed any more. load is that of shard.Copy.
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

// Secure makes checkpoints of these shards: the log does not have the data with which they have opened. Rewind must never be
// called with a position from before its end.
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

func (s *Store) checkpointAll(ctx context.Context, shards []*shard.Handle, commandCount func() uint64) (bytes int64, keys int, err error) {
	all := false                    // each shard has a checkpoint of this round
	failed := s.syncer.syncFailed() // before the cut, so that the last segment is newer than the failure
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
			defer func() { s.finishRecovery(all && err == nil && needed == cut) }() // else the damaged part is still needed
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
		if moving { // it has come since, or is coming: its data is in the log only
			return bytes, keys, nil
		}
	}
	if err := s.syncTo(s.log.Last()); err != nil { // the log must say that shards have left before their checkpoints go
		return 0, 0, err
	}
	all = true
	if err := s.removeOldCheckpoints(names); err != nil {
		return 0, 0, err
	}
	return bytes, keys, s.removeSegments(needed)
}
