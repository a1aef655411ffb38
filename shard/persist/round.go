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
type rounds struct {
	one sync.Mutex // held during a round

	mu    sync.Mutex
	stats Stats
}

// Stats tells of the rounds of checkpoints.
type Stats struct {
	Running bool
	Began   time.Time     // of the last round, zero: there was none
	Took    time.Duration // the last one that has ended
	Err     error         // of the last one
	Bytes   int64         // size of the checkpoints
	Keys    int           // in them
	Sync    time.Duration // that the last sync of the log took
}

// Stats returns the present figures.
func (s *Store) Stats() Stats {
	s.rounds.mu.Lock()
	defer s.rounds.mu.Unlock()
	st := s.rounds.stats
	st.Sync = time.Duration(s.syncer.took.Load())
	return st
}

// tryAgain is after what time checkpoints are tried again that have failed.
const tryAgain = 10 * time.Second

// Due tells whether checkpoints are to be made: the log has least bytes, and so many per cent of the last ones; 0: for its
// length there are none.
func (s *Store) Due(percent, least int64) bool {
	st := s.Stats()
	if st.Running || st.Err != nil && now(s.o.Driver).Sub(st.Began) < tryAgain {
		return false
	}
	return s.syncer.distrusts() || percent > 0 && s.Bytes() > max(least, st.Bytes/100*percent)
}

// ErrRunning means that checkpoints are being made already.
var ErrRunning = errors.New("a round of checkpoints is under way")

// Checkpoint makes a checkpoint of each shard that is on this node, one after the other, while they serve, and removes
// the part of the log that is not needed any more. load is that of shard.Copy.
func (s *Store) Checkpoint(ctx context.Context, shards []*shard.Handle, load func() uint64) error {
	r := &s.rounds
	if !r.one.TryLock() {
		return ErrRunning
	}
	defer r.one.Unlock()
	began := now(s.o.Driver)
	r.mu.Lock()
	r.stats.Running, r.stats.Began = true, began
	r.mu.Unlock()
	bytes, keys, err := s.round(ctx, shards, load)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stats.Running, r.stats.Took, r.stats.Err = false, now(s.o.Driver).Sub(began), err
	if err == nil {
		r.stats.Bytes, r.stats.Keys = bytes, keys
	}
	return err
}

// Secure makes checkpoints of these shards: the log does not have the data with which they have opened. Rewind must never be
// called with a position from before its end.
func Secure(ctx context.Context, s *Store, shards []*shard.Handle, load func() uint64) error {
	s.rounds.one.Lock()
	defer s.rounds.one.Unlock()
	for _, h := range shards {
		a, _, err := s.checkpoint(ctx, h, load)
		if err == nil {
			_, err = publish(s.o.FS, a)
		}
		if err != nil && !errors.Is(err, shard.ErrGone) {
			return err
		}
	}
	return nil
}

func (s *Store) round(ctx context.Context, shards []*shard.Handle, load func() uint64) (bytes int64, keys int, err error) {
	all := false                   // each shard has a checkpoint of this round
	failed := s.syncer.distrusts() // before the cut, so that the last segment is newer than the failure
	needed, err := s.cut()
	if err != nil {
		return 0, 0, err
	}
	if failed {
		switch cut, why := needed, s.rewriteSegments(); {
		case why == nil:
			s.regain(true)
		case !errors.Is(why, ErrCorrupt):
			return 0, 0, why
		default:
			s.syncer.set(regaining)
			defer func() { s.regain(all && err == nil && needed == cut) }() // else the damaged part is still needed
		}
	}
	if s.o.Outcomes != nil {
		for _, id := range s.o.Outcomes() {
			s.o.Log.Remind(id)
		}
	}
	var made []about
	done := make([]bool, len(shards))
	for _, h := range shards {
		a, size, err := s.checkpoint(ctx, h, load)
		switch {
		case errors.Is(err, shard.ErrGone):
			continue
		case err != nil:
			return 0, 0, err
		}
		done[h.Index] = true
		made = append(made, a)
		needed, bytes, keys = min(needed, a.Needed), bytes+size, keys+a.Keys
	}
	if s.o.Outlast != nil {
		if err := s.o.Outlast(ctx); err != nil {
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
	if err := s.sweep(names); err != nil {
		return 0, 0, err
	}
	return bytes, keys, s.removeSegments(needed)
}
