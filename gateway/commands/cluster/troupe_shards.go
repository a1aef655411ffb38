package cluster

import (
	"context"
	"fmt"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/control"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

func (h *handlers) troupeMove(s *session.Session, r *session.LocalCall) {
	v := h.newClusterView(s)
	shard, ok := num.ParseInt(r.Args[2])
	if !ok || shard < 0 || shard >= int64(len(v.topo.Assignments)) {
		r.Out.Error(reply.Error(fmt.Sprintf("ERR no such shard: valid shards are 0 to %d", len(v.topo.Assignments)-1)))
		return
	}
	m := v.memberFromArg(r, 3)
	if m == nil {
		return
	}
	assigned := &v.topo.Assignments[shard]
	primary := v.member(assigned.Primary)
	switch {
	case assigned.Primary == m.Number && assigned.MoveTarget == 0:
		r.Out.OK()
	case m.State == topology.Leaving:
		r.Out.Error(reply.Error(fmt.Sprintf("ERR node %s is leaving and cannot accept shards: restart it to undo the "+
			"drain", displayName(m))))
	case m.State != topology.Up:
		r.Out.Error(reply.Error(fmt.Sprintf("ERR node %s is %s and cannot accept shards", displayName(m), m.State)))
	case primary == nil || primary.State == topology.Down:
		r.Out.Error(reply.Error(fmt.Sprintf("ERR shard %d cannot be moved because its node is down", shard)))
	default:
		runClusterChange(s, r, func(ctx context.Context, c control.Cluster) error {
			return c.Move(ctx, int(shard), m.Number)
		})
	}
}

func troupeRebalance(s *session.Session, r *session.LocalCall) {
	c := s.Server.Membership.Cluster()
	if c == nil {
		r.Out.Error(errIsolated)
		return
	}
	replyAsync(s, r, func(ctx context.Context) (func(*reply.Writer), error) {
		moves, err := c.Rebalance(ctx)
		return func(w *reply.Writer) { w.Int(int64(moves)) }, err
	})
}
