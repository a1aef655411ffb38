package commands

import (
	"context"

	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

var troupeAcknowledgeLossSpec = command.Spec{
	Name:       "acknowledge-loss",
	Number:     610,
	Group:      command.GroupServer,
	Since:      troupeVersion,
	Summary:    "Acknowledges data losses up to and including an ID, so that they are no longer reported",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      troupeFlags,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "id", Type: command.ArgInteger},
	},
}

func troupeAcknowledgeLoss(s *session.Session, r *session.LocalCall) {
	id, ok := num.ParseInt(r.Args[2])
	losses, inCluster := s.Server.Cluster.(session.LossAcknowledger)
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
