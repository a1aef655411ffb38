package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/recovery"
)

// RecoveryPoints adapts a Cluster to the recovery.Cluster interface.
type RecoveryPoints struct{ Cluster *Cluster }

var errNoRecoveryPoints = errors.New("the node does not take part in recovery points")

// LastPoint implements recovery.Catalog.
func (m RecoveryPoints) LastPoint() (last catalog.RecoveryPoint) {
	m.Cluster.store.read(func(s *catalog.State) { last = s.LastRecoveryPoint() })
	return last
}

// SetPoint implements recovery.Catalog.
func (m RecoveryPoints) SetPoint(ctx context.Context, next catalog.RecoveryPoint) error {
	_, err := m.Cluster.Propose(ctx, catalog.NewRecoveryPoint(next))
	return err
}

// LeaderTopology implements recovery.Cluster.
func (m RecoveryPoints) LeaderTopology() *topology.Topology {
	if !m.Cluster.store.raftStatus().IsLeader {
		return nil
	}
	return m.Cluster.store.topology()
}

// Send implements recovery.Cluster.
func (m RecoveryPoints) Send(ctx context.Context, to *topology.Member, r recovery.Request) (a recovery.Response, err error) {
	if to.ID == m.Cluster.store.self {
		return m.handleLocally(ctx, r)
	}
	b, err := json.Marshal(r)
	if err == nil {
		b, err = m.Cluster.transport.Request(ctx, m.Cluster.actorAddr(to), kindRecoveryPoint, b)
	}
	if err == nil {
		err = json.Unmarshal(b, &a)
	}
	return a, err
}

func (m RecoveryPoints) handleLocally(ctx context.Context, r recovery.Request) (recovery.Response, error) {
	if hooks := m.Cluster.hooks.Load(); hooks != nil && hooks.RecoveryPoint != nil {
		return hooks.RecoveryPoint(ctx, r)
	}
	return recovery.Response{}, errNoRecoveryPoints
}

// handleRequest responds to a recovery point request from the leader.
func (m RecoveryPoints) handleRequest(ctx context.Context, _ transport.From, payload []byte) ([]byte, error) {
	var r recovery.Request
	if err := json.Unmarshal(payload, &r); err != nil {
		return nil, errMalformed
	}
	a, err := m.handleLocally(ctx, r)
	if err != nil {
		return nil, err
	}
	return json.Marshal(a)
}

// hasSurvivor reports whether gossip sees the current incarnation of any data node alive. Such a node may be marked
// down only because the catalog had no leader, and may have acknowledged writes after the last recovery point.
func (c *Cluster) hasSurvivor(s *catalog.State) bool {
	return slices.ContainsFunc(s.Members(), func(m catalog.Member) bool {
		node, ok := c.nodes.lookup(m.ID)
		return ok && !m.Witness && node.Status == membership.Alive && node.Incarnation == m.Incarnation
	})
}
