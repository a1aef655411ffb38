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

// Marks is a Cluster as a marks.Cluster.
type RecoveryPoints struct{ Cluster *Cluster }

var errNoRecoveryPoints = errors.New("the node takes no part in marks")

// Last implements marks.Catalog.
func (m RecoveryPoints) LastPoint() (last catalog.RecoveryPoint) {
	m.Cluster.store.read(func(s *catalog.State) { last = s.LastRecoveryPoint() })
	return last
}

// Set implements marks.Catalog.
func (m RecoveryPoints) SetPoint(ctx context.Context, next catalog.RecoveryPoint) error {
	_, err := m.Cluster.Propose(ctx, catalog.NewRecoveryPoint(next))
	return err
}

// Led implements marks.Cluster.
func (m RecoveryPoints) LeaderTopology() *topology.Topology {
	if !m.Cluster.store.raftStatus().IsLeader {
		return nil
	}
	return m.Cluster.store.topology()
}

// Ask implements marks.Cluster.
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

// asked answers the leader.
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

// survivor tells whether gossip sees a process with keys that the catalog has. It may be down only because the catalog had no leader,
// and may have acknowledged more than the last mark has.
func (c *Cluster) hasSurvivor(s *catalog.State) bool {
	return slices.ContainsFunc(s.Members(), func(m catalog.Member) bool {
		node, ok := c.nodes.lookup(m.ID)
		return ok && !m.Witness && node.Status == membership.Alive && node.Incarnation == m.Incarnation
	})
}
