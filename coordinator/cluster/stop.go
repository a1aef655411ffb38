package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

const (
	// stopConfirmTimeout is how long a node waits for the others to confirm a stop of the cluster. A node that hangs is
	// marked down well before that, unless the catalog has lost its quorum.
	stopConfirmTimeout = 10 * time.Second
	// leaderStopDelay is how long the leader outlasts the last confirmation, so that its followers learn of the commit.
	leaderStopDelay = 300 * time.Millisecond
	// offsetTimeout is how long the leader waits for a member's durable offset. It is well below proposeTimeout.
	offsetTimeout = time.Second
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

// currentOffsetsEntry asks the members for their durable offsets, and returns the entry that records them, or nil if
// none has advanced. The leader commits it before each confirmation of a stop. Under appendfsync always, the offsets
// then cover every write that the confirming node has acknowledged, which those in heartbeats may not. A journal that
// returns without one of those writes is thereby recognized, although no replica has kept running.
func (p *proposer) currentOffsetsEntry(ctx context.Context) (e *catalog.Entry) {
	ctx, cancel := context.WithTimeout(ctx, offsetTimeout)
	defer cancel()
	members := p.store.topology().Members
	offsets := make([]catalog.LogPosition, len(members))
	var wg sync.WaitGroup
	for i := range members {
		if m := &members[i]; m.DiskID != 0 && m.State != topology.Down {
			wg.Go(func() { offsets[i] = p.durableOffsetOf(ctx, m) })
		}
	}
	wg.Wait()
	p.store.read(func(s *catalog.State) { e = s.NewDurableOffsets(offsets) })
	return e
}

// durableOffsetOf returns the zero value if m does not respond, because a failed node must not prevent a stop.
func (p *proposer) durableOffsetOf(ctx context.Context, m *topology.Member) catalog.LogPosition {
	if m.ID == p.store.selfID {
		return p.ownDurableOffset()
	}
	var r troupev1.CatalogPosition
	b, err := p.net.transport.Request(ctx, p.net.actorAddr(m), kindDurableOffset, nil)
	if err != nil || troupev1.Decode(b, &r) != nil || r.GetIncarnationId() != uint32(m.IncarnationID) {
		p.opts.Logger.Warn("stopping the cluster without the final length of a node's journal", "node", m.Name)
		return catalog.LogPosition{}
	}
	return catalog.LogPosition{IncarnationID: m.IncarnationID, Position: r.GetPosition()}
}

// ownDurableOffset returns the zero value unless this node is serving as its member's current incarnation.
func (p *proposer) ownDurableOffset() catalog.LogPosition {
	node := p.self.serving.Load()
	m, ok := p.store.selfMember()
	if node == nil || !ok || m.Incarnation != p.self.incarnation {
		return catalog.LogPosition{}
	}
	return catalog.LogPosition{IncarnationID: m.IncarnationID, Position: node.DurableOffset()}
}

// handleDurableOffset responds to a query from durableOffsetOf.
func (p *proposer) handleDurableOffset(context.Context, transport.From, []byte) ([]byte, error) {
	own := p.ownDurableOffset()
	response := &troupev1.CatalogPosition{IncarnationId: uint32(own.IncarnationID), Position: own.Position}
	return troupev1.Encode(response), nil
}
