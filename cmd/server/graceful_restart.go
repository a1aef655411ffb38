package server

import (
	"context"
	"errors"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster"
)

// A node with a disk, whose shards have copies at others, does not leave its cluster when it is told to end: it rests. Its shards
// go to a partner without copying, and come back when it is started again.

// errRests: the node has handed over its shards, and is a member still.
var errGracefulRestart = errors.New("the node rests")

const (
	// restPatience is how long a node that is to rest waits for a partner that has copies of all of its shards.
	switchoverTimeout = 10 * time.Second
	// heirPatience is how long it waits before that to take over from a node that has failed, whose keys would else wait for one of the two.
	pendingFailoverTimeout = 5 * time.Second
	// lendAgain is after what time shards are offered again that a saga has held.
	switchoverRetryDelay = 20 * time.Millisecond
)

// rest hands over the node's shards, says goodbye to its clients, and returns errRests; cluster.ErrKept, if no other node stays. After
// another error the node is as before, but for shards that it has lent.
func (s *shutdown) prepareRestart(ctx context.Context, m *member) error {
	p := s.g.storage.replication
	if d := m.Topology(); s.g.storage.dir == "" || d.ReplicationFactor < 2 || len(d.Members) < 2 {
		return errors.New("there are no copies")
	}
	if me := m.Topology().LocalMember(); me != nil && me.State == topology.Leaving && !me.Restarting {
		return errors.New("the node was drained, so it leaves for good")
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timeout := time.AfterFunc(switchoverTimeout, func() { cancel(context.DeadlineExceeded) })
	defer timeout.Stop()
	if err := m.Cluster.BeginGracefulRestart(ctx); errors.Is(err, cluster.ErrNoMemberRemains) {
		return errors.Join(cluster.ErrShardsRetained, m.Cluster.AnnounceShutdown())
	} else if err != nil {
		return err
	}
	for began := time.Now(); ; {
		own, borrowed := localShards(m.Topology())
		if len(own)+borrowed == 0 {
			break
		}
		if m.Cluster.IsLastMember() {
			return errors.Join(cluster.ErrShardsRetained, m.Cluster.AnnounceShutdown())
		}
		err := errors.New("other nodes are to have shards back first")
		if p.FailoverPending() && time.Since(began) < pendingFailoverTimeout {
			timeout.Reset(switchoverTimeout)
			err = errors.New("another node has failed, whose shards only this one can take over")
		} else if len(own) > 0 {
			if err = p.Switchover(ctx, 0, own, true); err == nil {
				continue
			}
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(switchoverRetryDelay):
		}
	}
	s.g.refuseClients()
	s.g.Server.DrainClients()
	return errors.Join(errGracefulRestart, m.Cluster.AnnounceShutdown())
}

// mine returns the shards that are this node's, and how many others it has that are to go back.
func localShards(d *topology.Topology) (own []int, borrowed int) {
	for i, a := range d.Assignments {
		switch {
		case a.Primary != d.Self:
		case a.PreferredPrimary != 0:
			borrowed++
		default:
			own = append(own, i)
		}
	}
	return own, borrowed
}
