package cluster

import (
	"context"
	"fmt"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

func (h *handlers) troupeMove(s *session.Session, r *session.LocalCall) {
	v := h.newClusterView(s)
	shard, ok := v.shardFromArg(r, 2)
	if !ok {
		return
	}
	switch m, assigned := v.memberFromArg(r, 3), &v.topo.Assignments[shard]; {
	case m == nil:
	case assigned.Primary == m.Number && assigned.MoveTarget == 0:
		r.Out.OK()
	case checkTarget(r, m) && v.checkSource(r, shard, "moved"):
		runClusterChange(s, r, func(ctx context.Context, c control.Cluster) error {
			return c.Move(ctx, shard, m.Number)
		})
	}
}

func (h *handlers) troupeSplit(s *session.Session, r *session.LocalCall) {
	if len(r.Args) > 4 {
		r.Out.Error(reply.ErrSyntax)
		return
	}
	v := h.newClusterView(s)
	shard, ok := v.shardFromArg(r, 2)
	if !ok || !v.checkSource(r, shard, "split") {
		return
	}
	var to topology.MemberNumber
	if len(r.Args) == 4 {
		m := v.memberFromArg(r, 3)
		if m == nil || !checkTarget(r, m) {
			return
		}
		to = m.Number
	}
	runClusterChange(s, r, func(ctx context.Context, c control.Cluster) error { return c.Split(ctx, shard, to) })
}

// shardFromArg returns the shard that argument i names. If there is none, it replies with an error and returns false.
func (v *clusterView) shardFromArg(r *session.LocalCall, i int) (int, bool) {
	shard, ok := num.ParseInt(r.Args[i])
	if !ok || shard < 0 || shard >= int64(len(v.topo.Assignments)) {
		r.Out.Error(reply.Error(fmt.Sprintf("ERR no such shard: valid shards are 0 to %d", len(v.topo.Assignments)-1)))
		return 0, false
	}
	return int(shard), true
}

// checkSource replies with an error and returns false if a shard's primary is down. verb is "moved" or "split".
func (v *clusterView) checkSource(r *session.LocalCall, shard int, verb string) bool {
	if primary := v.member(v.topo.Assignments[shard].Primary); primary == nil || primary.State == topology.Down {
		r.Out.Error(reply.Error(fmt.Sprintf("ERR shard %d cannot be %s because its node is down", shard, verb)))
		return false
	}
	return true
}

// checkTarget replies with an error and returns false unless m is up.
func checkTarget(r *session.LocalCall, m *topology.Member) bool {
	switch {
	case m.State == topology.Up:
		return true
	case m.Restarting:
		r.Out.Error(reply.Error(fmt.Sprintf("ERR node %s is stopped or restarting and cannot accept shards",
			displayName(m))))
	case m.State == topology.Leaving:
		r.Out.Error(reply.Error(fmt.Sprintf("ERR node %s is leaving and cannot accept shards: restart it to undo the "+
			"drain", displayName(m))))
	default:
		r.Out.Error(reply.Error(fmt.Sprintf("ERR node %s is %s and cannot accept shards", displayName(m), m.State)))
	}
	return false
}

func troupeRebalance(s *session.Session, r *session.LocalCall) {
	c, ok := handler.Cluster(s, r)
	if !ok {
		return
	}
	replyAsync(s, r, func(ctx context.Context) (func(*reply.Writer), error) {
		var moves int
		err := s.Server.Lease.WithQuorum(ctx, func(ctx context.Context) (err error) {
			moves, err = c.Rebalance(ctx)
			return err
		})
		return func(w *reply.Writer) { w.Int(int64(moves)) }, err
	})
}
