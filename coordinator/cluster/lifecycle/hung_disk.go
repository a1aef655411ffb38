package lifecycle

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
)

// A disk that hangs blocks the event loops, the replicas and the node's periodic work, but not its heartbeats or the
// catalog. The node therefore asks to be failed over, as it does for a bad disk, and uses nothing but the catalog's
// connections for that. It first has the other nodes test their disks, because a failover does not help if they share
// the problem. Nothing has failed, so the node closes its store normally once the disk responds.

const (
	// hungCommitTime is the age at which an operation that commits wait for counts as hung.
	hungCommitTime = 2 * time.Second
	// hungSyncTime is the same for a sync in the background. It is longer, because no client waits for such a sync.
	hungSyncTime = 10 * time.Second
	// The timeout for testing a peer's disk is the duration of the local hang divided by probeDivisor, up to
	// maxProbeTime. It grows with the hang, because even a slow disk is better than a disk that does not respond.
	probeDivisor = 4
	maxProbeTime = 5 * time.Second
	// hungDiskCheckInterval is how often a node checks whether its disk hangs.
	hungDiskCheckInterval = 200 * time.Millisecond
)

var (
	errSlowDisk     = errors.New("the disk is slow or full")
	errDiskResponds = errors.New("the disk responds again")
	errSharedDelay  = errors.New("the disks of other nodes are slow too")
)

// Hung reports whether the disk of a node that has joined does not respond. It never waits for the disk.
func (s *Storage) Hung() bool {
	return s.store != nil &&
		(s.store.CommitDelay().Current >= hungCommitTime || s.store.SyncDelay().Current >= hungSyncTime)
}

// Probe implements cluster.Disk.
func (s *Storage) Probe(limit time.Duration) error {
	if s.store.Full() || max(s.store.CommitDelay().Recent, s.store.SyncDelay().Recent) > limit ||
		!s.probing.CompareAndSwap(false, true) {
		return errSlowDisk
	}
	defer s.probing.Store(false)
	return s.probeDisk(0)
}

// WatchDisk makes the node give up its shards whenever its disk hangs, until the storage is stopped. It uses a
// goroutine of its own, because the disk can block every actor that flushes the log.
func (s *Shutdown) WatchDisk() {
	m, storage := s.member(), s.storage
	if m == nil || !storage.Durable() {
		return
	}
	storage.wg.Go(func() {
		ticker := storage.clock.NewSharedTicker(hungDiskCheckInterval)
		defer ticker.Stop()
		for {
			select {
			case <-storage.ctx.Done():
				return
			case <-ticker.C:
			}
			if storage.Hung() {
				s.beginBadDisk(func(ctx context.Context) error { return s.escapeHungDisk(ctx, m) })
			}
		}
	})
}

// SharesDiskDelay reports whether this node has recently waited for its disk, and found the other disks to be slow too.
func (s *Shutdown) SharesDiskDelay() bool {
	return s.othersSlow.Load() && s.storage.store.CommitDelay().Recent >= hungCommitTime
}

// escapeHungDisk makes replicas the primaries of the node's shards, if most other disks work.
func (s *Shutdown) escapeHungDisk(ctx context.Context, m *Member) error {
	hungFor := max(s.storage.store.CommitDelay().Current, s.storage.store.SyncDelay().Current)
	working, most := m.ProbeDisks(ctx, min(hungFor/probeDivisor, maxProbeTime))
	ctx, cancel := context.WithTimeout(ctx, switchoverTimeout)
	defer cancel()
	s.othersSlow.Store(!most)
	topo := m.Topology()
	replicas := slices.DeleteFunc(working, func(n topology.MemberNumber) bool {
		return !topo.HoldsShardOf(topo.Self, n)
	})
	switch {
	case !most:
		return errSharedDelay
	case !s.storage.Hung():
		return errDiskResponds
	case m.ShardCount() > 0:
		return m.FailOverTo(ctx, replicas)
	}
	if err := m.BeginBadDiskRestart(ctx); err != nil {
		return err
	}
	_, err := announceShutdown(m, switchedOver)
	return err
}
