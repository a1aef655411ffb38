package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/consensus"
	"github.com/troupedb/troupe/coordinator/cluster/recovery"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// RecoveryPoints adapts a Cluster to the recovery.Cluster interface.
type RecoveryPoints struct{ Cluster *Cluster }

var errNoRecoveryPoints = errors.New("the node does not take part in recovery points")

// LastPoint implements recovery.Catalog.
func (rp RecoveryPoints) LastPoint() (last catalog.RecoveryPoint) {
	rp.Cluster.store.read(func(s *catalog.State) { last = s.LastRecoveryPoint() })
	return last
}

// SetPoint implements recovery.Catalog.
func (rp RecoveryPoints) SetPoint(ctx context.Context, next catalog.RecoveryPoint) error {
	_, err := rp.Cluster.Propose(ctx, catalog.NewRecoveryPoint(next))
	return err
}

// LeaderTopology implements recovery.Cluster.
func (rp RecoveryPoints) LeaderTopology() *topology.Topology {
	if !rp.Cluster.store.raftStatus().IsLeader {
		return nil
	}
	return rp.Cluster.store.topology()
}

// Serving implements recovery.Cluster.
func (rp RecoveryPoints) Serving() (serving bool) {
	rp.Cluster.store.read(func(s *catalog.State) {
		rp.Cluster.reports.withView(&consensus.Status{}, func(v catalog.View) { serving = s.HasResponsiveDataNode(v) })
	})
	return serving
}

// Voided implements recovery.Cluster.
func (rp RecoveryPoints) Voided() <-chan struct{} { return rp.Cluster.store.voided }

// Register implements recovery.Cluster. It must be called before Cluster.Run, which puts the handler into effect.
func (rp RecoveryPoints) Register(h recovery.Handler) { rp.Cluster.pointHandler = h }

// Send implements recovery.Cluster.
func (rp RecoveryPoints) Send(
	ctx context.Context, to *topology.Member, req recovery.Request,
) (recovery.Response, error) {
	if to.ID == rp.Cluster.store.selfID {
		return rp.handleLocally(ctx, req)
	}
	payload := troupev1.Encode(&troupev1.RecoveryPointRequest{
		Step: uint32(req.Step), To: uint32(req.To), Round: req.Round, HoldNanos: req.Hold.Nanoseconds(),
		Point: req.Point.Encode(),
	})
	b, err := rp.Cluster.net.transport.Request(ctx, rp.Cluster.net.actorAddr(to), kindRecoveryPoint, payload)
	if err != nil {
		return recovery.Response{}, err
	}
	var m troupev1.RecoveryPointResponse
	err = troupev1.Decode(b, &m)
	return recovery.Response{Position: m.Position, Waiting: m.Waiting, Epoch: m.Epoch, Disabled: m.Disabled}, err
}

func (rp RecoveryPoints) handleLocally(ctx context.Context, req recovery.Request) (recovery.Response, error) {
	if c := rp.Cluster; c.self.serving.Load() != nil && c.pointHandler != nil {
		return c.pointHandler(ctx, req)
	}
	return recovery.Response{}, errNoRecoveryPoints
}

// handleRequest responds to a recovery point request from the leader.
func (rp RecoveryPoints) handleRequest(ctx context.Context, _ transport.From, payload []byte) ([]byte, error) {
	var m troupev1.RecoveryPointRequest
	v := validator{troupev1.Decode(payload, &m)}
	point, ok := catalog.DecodeRecoveryPoint(m.Point)
	v.require(ok)
	req := recovery.Request{
		Step: int(m.Step), To: v.incarnationID(m.To), Round: m.Round, Hold: time.Duration(m.HoldNanos), Point: point,
	}
	if v.err != nil {
		return nil, v.err
	}
	resp, err := rp.handleLocally(ctx, req)
	if err != nil {
		return nil, err
	}
	return troupev1.Encode(&troupev1.RecoveryPointResponse{
		Position: resp.Position, Waiting: resp.Waiting, Epoch: resp.Epoch, Disabled: resp.Disabled,
	}), nil
}
