package archiver

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/gateway/backup/archiver/rounds"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/shard/storage/archive"
	"github.com/troupedb/troupe/shard/storage/objectstore"
)

// Status is a node's view of the cluster's backups.
type Status struct {
	URL       string // empty if backups are off, in which case only the counters are set
	Condition rounds.Condition
	// Reason says in a sentence fragment why there are no new restore points. It may be empty even if Behind is set.
	Reason string
	// Point is the time of the cluster's newest restore point, or zero if it has none. PointAge is its age, or else
	// the time for which the node has had this URL. It does not depend on the clocks of the nodes agreeing.
	Point    time.Time
	PointAge time.Duration
	Owner    rounds.Ownership
	Repair   archive.Repair
	Usage    rounds.Usage
	// Behind is set if PointAge exceeds backup-interval by more than behindAfter.
	Behind bool
	// BacklogBytes is the size of the node's backlogs, including those of its replicas.
	BacklogBytes, BacklogLimit int64

	// The counters cover this node's process. Gaps and FailedRounds rise only while the node is the leader.
	Gaps, FailedRounds, UploadedBytes uint64
}

// behindAfter is the delay of a restore point at which an operator should know.
const behindAfter = 30 * time.Second

// Status returns the state of the cluster's backups. It does not block.
func (s *Service) Status() Status {
	settings, r := s.settings.Load(), s.responder
	st := Status{
		Gaps: s.counters.gaps.Load(), FailedRounds: s.counters.failedRounds.Load(),
		UploadedBytes: s.counters.uploadedBytes.Load(),
	}
	if settings.URL == "" {
		return st
	}
	st.URL, st.BacklogBytes, st.BacklogLimit = settings.URL, s.opts.Shards.Memory.Backlogs.Used(), settings.BacklogBytes
	r.mu.Lock()
	a, now, announcedAt, enabledAt := r.announcement, s.opts.Clock.Elapsed(), r.announcedAt, r.enabledAt
	if a.Condition != rounds.Fenced {
		enabledAt = max(enabledAt, r.fencedAt)
	}
	r.mu.Unlock()
	st.Condition, st.Reason, st.Point, st.PointAge = a.Condition, a.Reason, a.Point, a.PointAge+now-announcedAt
	st.Owner, st.Repair, st.Usage = a.Owner, a.Repair, a.Usage
	if a.Point.IsZero() {
		st.PointAge = now - enabledAt
	}
	st.Behind = st.PointAge > settings.Interval+behindAfter
	if now-announcedAt > settings.Interval+behindAfter {
		st.Condition, st.Reason = rounds.Failing, "the catalog's leader has not reported on backups; the store may "+
			"not be responding, or the leader may have another backup-url"
	} else if err := r.bases.failure(); err != nil && st.Condition == rounds.Running {
		st.Reason = cmp.Or(st.Reason, "a base backup has failed") + ": " + err.Error()
	}
	return st
}

// Report returns the status in the form that operators see, or nil if backups are off.
func (st Status) Report() *stats.Backup {
	if st.URL == "" {
		return nil
	}
	b := &stats.Backup{
		URL: stats.Printable(st.URL), State: stats.BackupRunning, Reason: stats.Printable(st.Reason),
		AgeMillis: st.PointAge.Milliseconds(), Usage: stats.BackupUsage(st.Usage),
		Damage: stats.BackupDamage{Cause: stats.Printable(st.Repair.Cause), Repaired: st.Repair.Finished},
	}
	if !st.Point.IsZero() {
		b.Point = st.Point.UnixMilli()
	}
	b.Owner = stats.BackupOwner(st.Owner)
	b.Owner.Name = stats.Printable(b.Owner.Name)
	switch {
	case st.Condition == rounds.Fenced:
		b.State = stats.BackupFenced
	case st.Behind:
		b.State = stats.BackupBehind
	case st.Condition == rounds.Failing:
		b.State = stats.BackupFailing
	case st.Point.IsZero():
		b.State = stats.BackupStarting
	case st.Repair.Pending():
		b.State = stats.BackupDamaged
	}
	return b
}

// RestorePoint returns the time of the newest restore point that has been announced to this node, or zero if there is
// none. That point precedes every command that begins on this node after the call. It does not block.
func (s *Service) RestorePoint() time.Time {
	r := s.responder
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.announcement.Point
}

type counters struct{ gaps, failedRounds, uploadedBytes atomic.Uint64 }

// countingStore counts the bytes of the objects that it creates.
type countingStore struct {
	objectstore.Store
	bytes *atomic.Uint64
}

func (s countingStore) Create(ctx context.Context, name string, data []byte) error {
	err := s.Store.Create(ctx, name, data)
	if err == nil {
		s.bytes.Add(uint64(len(data)))
	}
	return err
}
