package cluster

import (
	"context"

	"github.com/troupedb/troupe/gateway/control"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

func troupeAcknowledgeLoss(s *session.Session, r *session.LocalCall) {
	id, ok := num.ParseInt(r.Args[2])
	losses, inCluster := s.Server.Membership.Cluster().(control.LossAcknowledger)
	switch {
	case !ok || id < 1:
		r.Out.Error("ERR value is out of range, must be positive")
	case !inCluster:
		r.Out.Error("ERR an isolated node does not record data losses")
	default:
		replyAsync(s, r, func(ctx context.Context) (func(*reply.Writer), error) {
			return (*reply.Writer).OK, losses.AcknowledgeLoss(ctx, uint64(id))
		})
	}
}
