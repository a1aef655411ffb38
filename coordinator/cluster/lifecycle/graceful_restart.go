package lifecycle

import (
	"context"
	"errors"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster"
)

// A node that has an on-disk log and replicas stays a cluster member when it shuts down. This is a graceful restart:
// the node switches its shards over to a replica without copying data, remains their preferred primary, and gets them
// back when it starts again.

const (
	// switchoverTimeout is how long a graceful restart waits for each of the node's shards to have a replica.
	switchoverTimeout = 10 * time.Second
	// pendingFailoverTimeout is how long a graceful restart waits for this node to be promoted in place of a failed
	// node. If this node stopped first, the failed node's keys would be unavailable until one of the two restarts.
	pendingFailoverTimeout = 5 * time.Second
	// switchoverRetryDelay is the delay before retrying a switchover that failed, for example because a transaction
	// held locks.
	switchoverRetryDelay = 20 * time.Millisecond
)

// prepareRestart switches the node's shards over to a replica and disconnects its clients. If no other node is staying
// up, the shards remain on this node's disk instead. It returns an error if a graceful restart is not possible or does
// not finish in time, and the caller then tries to leave the cluster instead. Shards that were already switched over
// are not taken back.
func (s *Shutdown) prepareRestart(ctx context.Context, m *Member) (outcome, error) {
	if topo := m.Topology(); !s.storage.Durable() || topo.ReplicationFactor < 2 || len(topo.Members) < 2 {
		return nothingHandedOff, errors.New("graceful restart requires an on-disk log and a replica")
	}
	if me := m.Topology().LocalMember(); me != nil && me.State == topology.Leaving && !me.Restarting {
		return nothingHandedOff, errors.New("the node was drained and is leaving permanently")
	}
	switch err := switchOverAll(ctx, m, m.BeginGracefulRestart, nil); {
	case errors.Is(err, cluster.ErrNoMemberRemains):
		return announceShutdown(m, retained)
	case err != nil:
		return nothingHandedOff, err
	}
	s.clients.Disconnect()
	return announceShutdown(m, switchedOver)
}

// switchOverAll calls begin to announce a restart, and then switches the node's shards over to the given replicas, or
// to any replicas with a disk if that is nil. It returns cluster.ErrNoMemberRemains if all such nodes are stopping.
func switchOverAll(
	ctx context.Context, m *Member, begin func(context.Context) error, to []topology.MemberNumber,
) error {
	replicas := m.Replication
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timeout := time.AfterFunc(switchoverTimeout, func() { cancel(context.DeadlineExceeded) })
	defer timeout.Stop()
	if err := begin(ctx); err != nil {
		return err
	}
	for began := time.Now(); ; {
		owned, temporary := localShards(m.Topology())
		if len(owned)+temporary == 0 {
			return nil
		}
		if m.IsLastMember(to == nil) {
			return cluster.ErrNoMemberRemains
		}
		err := errors.New("waiting to return shards to their preferred primaries")
		if replicas.FailoverPending() && time.Since(began) < pendingFailoverTimeout {
			timeout.Reset(switchoverTimeout)
			err = errors.New("waiting to be promoted for a failed node that has no other replica")
		} else if len(owned) > 0 {
			if err = replicas.Switchover(ctx, to, owned, true); err == nil {
				continue
			}
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(switchoverRetryDelay):
		}
	}
}

// announceShutdown tells the cluster that the node is stopping, and returns result. A failure does not change the
// outcome, because the other nodes then detect the shutdown on their own.
func announceShutdown(m *Member, result outcome) (outcome, error) {
	_ = m.AnnounceShutdown()
	return result, nil
}

// localShards classifies the shards that this node serves. owned lists its own shards, and temporary counts the shards
// that it serves until their preferred primary returns.
func localShards(topo *topology.Topology) (owned []int, temporary int) {
	for i, a := range topo.Assignments {
		switch {
		case a.Primary != topo.Self:
		case a.PreferredPrimary != 0:
			temporary++
		default:
			owned = append(owned, i)
		}
	}
	return owned, temporary
}
