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
	// rebuilding is set if the round began on a damaged store. It is guarded by running.
	rebuilding bool

	mu    sync.Mutex
	stats Stats
	owed  bool // a round is due whatever the journal's size, because of a rollback or an abandoned round
	// lastStart is the offset at which the last successful round began, and arrivalsFrom is the offset from which it
	// has kept the journal for arriving shards.
	lastStart, arrivalsFrom uint64
	// needed describes the files that Open would need. It is replaced before any of them is removed.
	needed *neededFiles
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
	SyncDuration time.Duration // duration of the last sync of the journal, or of the current one if that is longer
}

// Stats returns the current statistics.
func (s *Store) Stats() Stats {
	s.checkpoints.mu.Lock()
	defer s.checkpoints.mu.Unlock()
	st := s.checkpoints.stats
	st.SyncDuration = s.SyncDelay().Latest
	return st
}

// checkpointRetryDelay is the minimum time between the start of a failed checkpoint round and the next attempt.
const checkpointRetryDelay = 10 * time.Second

// CheckpointDue reports whether a checkpoint round should start. A round is due after damage, a rollback or an
// abandoned round, or when the journal is larger than both minBytes and the given percentage of the last round's total
// size. What that round has kept for arriving shards or for RetainLog does not count, because the next round may have
// to keep it too. A percent of 0 disables the size trigger. No round is due while one is running, or within
// checkpointRetryDelay of the start of a failed one.
func (s *Store) CheckpointDue(percent, minBytes int64) bool {
	st := s.Stats()
	if st.Running || st.Err != nil && !errors.Is(st.Err, ErrDamaged) && time.Since(st.Started) < checkpointRetryDelay {
		return false
	}
	s.checkpoints.mu.Lock()
	owed, start, arrivalsFrom := s.checkpoints.owed, s.checkpoints.lastStart, s.checkpoints.arrivalsFrom
	s.checkpoints.mu.Unlock()
	kept := int64(start - min(arrivalsFrom, s.retainedOffset()))
	return owed || s.Damaged() || percent > 0 && s.Bytes()-kept > max(minBytes, st.Bytes/100*percent)
}

// ErrRunning means that a checkpoint round is already in progress.
var ErrRunning = errors.New("a checkpoint is already in progress")

// Checkpoint takes a checkpoint of each shard and copy on this node in turn, while the shards keep serving. It then
// removes the journal up to the start of the round, except for what an Arrival or RetainLog needs. If some shard cannot
// be covered, the round is abandoned: it has no effect, and CheckpointDue asks for another. copies is nil if the node
// has none. commandCount is used as shard.SnapshotOptions.CommandCount.
func (s *Store) Checkpoint(
	ctx context.Context, shards *shard.List, copies CopyHolder, commandCount func() uint64,
) error {
	state := &s.checkpoints
	if !state.running.TryLock() {
		return ErrRunning
	}
	defer state.running.Unlock()
	if copies == nil {
		copies = noCopies{}
	}
	start, r := time.Now(), &round{store: s, shards: shards, holder: copies, commandCount: commandCount}
	state.mu.Lock()
	state.owed = true
	state.stats.Running, state.stats.Started = true, start
	state.stats.Rounds++
	state.mu.Unlock()
	offset, err := s.checkpointAll(ctx, r)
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
		state.lastStart, state.arrivalsFrom = offset, r.neededFrom
		for _, c := range r.written {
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

// checkpointAll carries out a round. It returns the offset at which the round began.
func (s *Store) checkpointAll(ctx context.Context, r *round) (uint64, error) {
	rebuilding := s.Damaged()
	s.checkpoints.rebuilding = rebuilding
	begin := s.rotate
	if rebuilding {
		begin = s.beginRebuild
	}
	start, err := begin()
	if err != nil {
		return 0, err
	}
	r.neededFrom = start
	err = r.write(ctx)
	if err == nil && rebuilding && r.neededFrom < start { // Open could not read the segments that an arrival needs.
		err = errNotCovered
	}
	if err == nil && s.opts.AwaitRecoveryPoint != nil {
		err = s.opts.AwaitRecoveryPoint(ctx)
	}
	if err == nil && rebuilding {
		err = s.writeDamageMark(start)
	}
	if err != nil {
		r.discardFrom(0)
		return 0, err
	}
	names, err := publish(s.opts.FS, r.written...)
	if err != nil {
		return 0, err
	}
	// If a shard has left this node, its Closed record must be durable before its checkpoint is removed.
	s.log.Flush()
	if rebuilding {
		return start, s.finishRebuild(&neededFiles{names, start})
	}
	if err := s.SyncTo(s.Offset()); err != nil {
		return 0, err
	}
	keptFrom := min(r.neededFrom, s.retainedOffset())
	s.checkpoints.setNeeded(&neededFiles{names, keptFrom})
	if err := s.removeOldCheckpoints(names); err != nil {
		return 0, err
	}
	return start, s.removeSegments(keptFrom)
}
