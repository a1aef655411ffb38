package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

const (
	// stopConfirmTimeout is how long a node waits for the others to confirm a stop of the cluster. A node that hangs is
	// marked down well before that, unless the catalog has lost its quorum.
	stopConfirmTimeout = 10 * time.Second
	// leaderStopDelay is how long the leader outlasts the last confirmation, so that its followers learn of the commit.
	leaderStopDelay = 300 * time.Millisecond
)

// StopCluster orders all members that are not down, including this node, to stop without handoffs. It returns once the
// others have confirmed the order. The error names those that have not, and which may therefore keep running.
func (c *Cluster) StopCluster(ctx context.Context) error {
	r, err := c.proposeAsSelf(ctx, catalog.NewStop)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, stopConfirmTimeout)
	defer cancel()
	topo := c.awaitStopConfirmations(ctx, r.Epoch)
	if topo.Epoch < r.Epoch {
		return errors.New("the cluster is stopping, but this node has lost contact with it: check that all nodes exit")
	}
	var names []string
	for i := range topo.Members {
		// A member in a graceful restart may have exited before the order.
		if m := &topo.Members[i]; m.Number != topo.Self && m.Stop == topology.StopOrdered && !m.Restarting {
			names = append(names, m.Name)
		}
	}
	if len(names) > 0 {
		return fmt.Errorf("the cluster is stopping, but there is no confirmation from %s: stop any process that is "+
			"still running there", strings.Join(names, ", "))
	}
	return nil
}

// ConfirmStop confirms the order to stop, and returns when this node may exit. That is the case once the other members
// have confirmed it too or are down, and at the latest after stopConfirmTimeout.
func (c *Cluster) ConfirmStop() error {
	ctx, cancel := context.WithTimeout(c.tasks.ctx, stopConfirmTimeout)
	defer cancel()
	r, err := c.proposeAsSelf(ctx, catalog.NewStopConfirmation)
	if err != nil {
		return err
	}
	if topo := c.awaitStopConfirmations(ctx, r.Epoch); len(topo.Members) > 1 && c.raft.status().IsLeader {
		select {
		case <-c.tasks.ctx.Done():
		case <-time.After(leaderStopDelay):
		}
	}
	return nil
}

// proposeAsSelf proposes the entry that newEntry returns for this node's incarnation.
func (c *Cluster) proposeAsSelf(
	ctx context.Context, newEntry func(*catalog.Member) *catalog.Entry,
) (catalog.Result, error) {
	m, ok := c.store.selfMember()
	if !ok || m.Incarnation != c.self.incarnation {
		return catalog.Result{}, errIncarnationEnded
	}
	return c.Propose(ctx, newEntry(&m))
}

// awaitStopConfirmations waits until this node has applied the given epoch, and no other member that is up has yet to
// confirm the stop. It returns the latest topology, even if ctx is done first.
func (c *Cluster) awaitStopConfirmations(ctx context.Context, epoch uint64) *topology.Topology {
	var topo *topology.Topology
	_ = c.store.Await(ctx, func() bool {
		topo = c.store.topology()
		return topo.Epoch >= epoch && !slices.ContainsFunc(topo.Members, func(m topology.Member) bool {
			return m.Number != topo.Self && m.Stop == topology.StopOrdered && m.State != topology.Down
		})
	})
	return topo
}
