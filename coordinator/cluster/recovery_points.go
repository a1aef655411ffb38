package cluster

import (
	"context"
	"encoding/json"
	"errors"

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
func (m RecoveryPoints) Send(
	ctx context.Context, to *topology.Member, r recovery.Request,
) (a recovery.Response, err error) {
	if to.ID == m.Cluster.store.self {
		return m.handleLocally(ctx, r)
	}
	b, err := json.Marshal(r)
	if err == nil {
		b, err = m.Cluster.net.transport.Request(ctx, m.Cluster.net.actorAddr(to), kindRecoveryPoint, b)
	}
	if err == nil {
		err = json.Unmarshal(b, &a)
	}
	return a, err
}

func (m RecoveryPoints) handleLocally(ctx context.Context, r recovery.Request) (recovery.Response, error) {
	if hooks := m.Cluster.self.hooks.Load(); hooks != nil && hooks.RecoveryPoint != nil {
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
