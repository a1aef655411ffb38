package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// A node with a bad disk stops if the cluster can spare it, and restarts in the same process once the disk works again.
// If its log still commits, it restarts gracefully. Otherwise it asks to be failed over. It never leaves the cluster. A
// node that cannot be spared keeps serving reads, and refuses writes.

const (
	// badDiskRetryDelay is the time between attempts to stop because of a bad disk.
	badDiskRetryDelay = 3 * time.Second
	// diskProbeInterval is how often a stopping or stopped node checks its disk.
	diskProbeInterval = time.Second
	// minFreeBytes is the space that a node needs in addition to its data. It covers what the logs preallocate.
	minFreeBytes = 32 << 20
	// probeFile is the file in --dir with which the disk is tested.
	probeFile = "disk-probe"
)

// badDiskState is guarded by Shutdown.mu.
type badDiskState struct {
	cancel      context.CancelFunc // not nil from the start of an attempt to stop until it fails or is abandoned
	neededBytes int64              // the free space that the node needs in order to return
	retryAt     time.Time
	reported    bool // the operator has been told that the node cannot stop
}

// abandon ends an attempt to stop, so that the node does not restart after a regular shutdown.
func (b *badDiskState) abandon() {
	if b.cancel != nil {
		b.cancel()
		b.cancel = nil
	}
}

// CheckDisk begins to stop the node if its journal or its catalog log cannot be written. It is called about once a
// second.
func (s *Shutdown) CheckDisk() {
	m := s.member()
	if m == nil || !s.storage.Durable() {
		return
	}
	switch me := s.shards.Topology.Load().LocalMember(); {
	case s.storage.Full() || m.LogFailing():
		s.beginBadDisk(func(ctx context.Context) error { return s.giveUpShards(ctx, m) })
	case me != nil && me.BadDisk && me.Restarting:
		// If the other disks were bad too, the catalog can commit an attempt long after the node has abandoned it.
		s.beginBadDisk(func(context.Context) error {
			s.cancelLeave(m)
			return errDiskResponds
		})
	}
}

// beginBadDisk runs giveUp in the background, unless the node is already stopping or has just tried.
func (s *Shutdown) beginBadDisk(giveUp func(context.Context) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := &s.badDisk
	if s.stopped || s.withCluster || s.current != nil || b.cancel != nil || time.Now().Before(b.retryAt) {
		return
	}
	b.reported = b.reported && time.Since(b.retryAt) < badDiskRetryDelay // Otherwise the disk has worked in between.
	ctx, cancel := context.WithCancel(s.storage.ctx)
	b.cancel, b.neededBytes = cancel, minFreeBytes+s.shards.Memory.Used()
	go func() { s.finishBadDisk(ctx, giveUp(ctx)) }()
}

// giveUpShards makes replicas the primaries of the node's shards.
func (s *Shutdown) giveUpShards(ctx context.Context, m *Member) (err error) {
	var replicas []topology.MemberNumber
	if m.ShardCount() > 0 {
		if replicas, err = m.Replication.HealthyReplicas(); err != nil {
			return err
		}
		if s.storage.store.Failed() { // A switchover needs the log to commit.
			ctx, cancel := context.WithTimeout(ctx, switchoverTimeout)
			defer cancel()
			return m.FailOverTo(ctx, replicas)
		}
	}
	switchover, cancel := context.WithCancel(ctx)
	defer cancel()
	if replicas != nil {
		go s.storage.cancelOnFailure(switchover, cancel)
	}
	err = switchOverAll(switchover, m, m.BeginBadDiskRestart, replicas)
	switch {
	case ctx.Err() != nil, errors.Is(err, catalog.CannotSpare):
	case err != nil && switchover.Err() != nil: // The log has stopped committing, so only a failover can succeed.
		s.cancelLeave(m)
		return s.giveUpShards(ctx, m)
	case err != nil:
		s.cancelLeave(m)
	default:
		s.clients.Disconnect()
		_, err = announceShutdown(m, switchedOver)
	}
	return err
}

// cancelOnFailure calls cancel if the store fails before ctx is done.
func (s *Storage) cancelOnFailure(ctx context.Context, cancel context.CancelFunc) {
	ticker := s.clock.NewSharedTicker(diskProbeInterval)
	defer ticker.Stop()
	for !s.store.Failed() {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
	cancel()
}

// finishBadDisk stops the node if it has given up its shards, and schedules another attempt otherwise.
func (s *Shutdown) finishBadDisk(ctx context.Context, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch b := &s.badDisk; {
	case ctx.Err() != nil || s.stopped:
	case err == nil:
		s.storage.logger.Warn("disk is full, failing or hung; this node has given up its shards until it works again")
		s.stopLocked()
	default:
		if !b.reported && !errors.Is(err, errDiskResponds) {
			s.storage.logger.Warn("disk is full, failing or hung, but this node cannot give up its shards",
				"error", err)
		}
		b.abandon()
		b.retryAt, b.reported = time.Now().Add(badDiskRetryDelay), true
	}
}

// NeededDiskSpace returns the number of free bytes that the node needs before it restarts, or 0 if it has not stopped
// because of its disk.
func (s *Shutdown) NeededDiskSpace() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.stopped || s.badDisk.cancel == nil {
		return 0
	}
	return s.badDisk.neededBytes
}

// AwaitDisk blocks until the data directory can be written and has the given number of free bytes, or ctx is done.
// progress receives the reason for the wait.
func (s *Storage) AwaitDisk(ctx context.Context, bytes int64, progress func(string)) error {
	ticker := s.clock.NewSharedTicker(diskProbeInterval)
	defer ticker.Stop()
	for {
		err := s.probeDisk(bytes)
		if err == nil {
			return nil
		}
		progress(fmt.Sprintf("waiting for the disk of %s: %v", s.dir, err))
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
		}
	}
}

func (s *Storage) probeDisk(bytes int64) error {
	if s.disk.Available(s.dir) < bytes {
		return fmt.Errorf("it needs %d MB of free space", bytes>>20+1)
	}
	path := filepath.Join(s.dir, probeFile)
	f, err := s.disk.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write([]byte(probeFile))
	return cmp.Or(err, f.Sync(), f.Close(), s.disk.Remove(path))
}
