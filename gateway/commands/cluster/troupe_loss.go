package cluster

import (
	"context"

	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/data/num"
)

func troupeAcknowledgeLoss(s *session.Session, r *session.LocalCall) {
	id, ok := num.ParseInt(r.Args[2])
	if !ok || id < 1 {
		r.Out.Error("ERR value is out of range, must be positive")
		return
	}
	runClusterChange(s, r, func(ctx context.Context, c control.Cluster) error {
		return c.AcknowledgeLoss(ctx, uint64(id))
	})
}
