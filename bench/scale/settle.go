package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/gateway/node/control"
)

const (
	// pollInterval is the time between queries of a changing cluster, and thus the resolution of the measured times.
	pollInterval = 50 * time.Millisecond
	// stablePeriod is how long a cluster must look settled to count as settled. It covers the gaps between the steps of
	// a repair, and lets all nodes learn what the leader knows.
	stablePeriod = time.Second
	// settleTimeout is how long a cluster may take to settle. It is ample unless the idle nodes alone saturate the
	// machine.
	settleTimeout = 3 * time.Minute
)

// settled describes the moment at which a cluster settled.
type settled struct {
	reading // covers only traffic
	status  *control.ClusterStatus
}

// awaitSettled waits until the cluster has been settled for stablePeriod, and returns the start of that period.
func (t *trial) awaitSettled(ctx context.Context) (settled, error) {
	return t.awaitSettledWithin(ctx, settleTimeout)
}

// awaitSettledWithin is like awaitSettled, with the given time limit.
func (t *trial) awaitSettledWithin(ctx context.Context, limit time.Duration) (settled, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var since settled
	obstacle := errors.New("no node has responded")
	for {
		st, err := t.cluster.Status(ctx)
		if err == nil {
			err = checkSettled(st, t.cluster.Endpoints())
		}
		// Traffic is read in every iteration, because the counters of a connection vanish when it closes.
		now, readErr := t.readTraffic()
		if fatal := errors.Join(readErr, t.cluster.Exited()); fatal != nil {
			return settled{}, fatal
		}
		switch {
		case ctx.Err() != nil:
			return settled{}, fmt.Errorf("the cluster did not settle within %v, because %w; this machine may be too "+
				"small or too busy for that many nodes", limit, obstacle)
		case err != nil:
			since, obstacle = settled{}, err
		case since.status == nil:
			since = settled{now, st}
		case now.at.Sub(since.at) >= stablePeriod:
			return settled{since.reading, st}, nil
		}
		_ = sleep(ctx, pollInterval) // The next iteration handles the end of ctx.
	}
}

// checkSettled returns nil if exactly the running nodes are up, and if they serve all shards, fully replicated and with
// nothing left to move. Otherwise it returns the first obstacle.
func checkSettled(st *control.ClusterStatus, running []target.Endpoint) error {
	if !st.Quorum {
		return errors.New("the leader has no quorum")
	}
	up := map[topology.MemberNumber]bool{}
	for _, n := range st.Nodes {
		addr := target.ClientAddr(&n)
		isUp := n.State == topology.Up.String()
		if isUp && !slices.Contains(running, target.Endpoint{Addr: addr}) {
			return fmt.Errorf("the failure of the node at %s has not been detected", addr)
		}
		if isUp {
			up[n.Number] = true
		}
	}
	if len(up) < len(running) {
		return fmt.Errorf("only %d of %d nodes are up", len(up), len(running))
	}
	for _, s := range st.Shards {
		if !s.Up || !up[s.Primary] || s.UnderReplicated {
			return fmt.Errorf("shard %d is unavailable or under-replicated", s.Shard)
		}
	}
	if len(st.Moves)+len(st.Planned) > 0 {
		return fmt.Errorf("%d shards are moving and %d more will move", len(st.Moves), len(st.Planned))
	}
	for _, s := range st.Shards {
		if len(s.Syncing) > 0 {
			return fmt.Errorf("the replicas of shard %d are not in sync", s.Shard)
		}
		if s.ReturnsTo != 0 {
			return fmt.Errorf("shard %d has not returned to its restarted node", s.Shard)
		}
	}
	return nil
}

// sameAssignment reports whether a shard has kept its primary from one status to the next.
func sameAssignment(a, b control.ShardStatus) bool {
	return a.Primary == b.Primary && a.Epoch == b.Epoch
}
