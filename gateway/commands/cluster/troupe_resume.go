package cluster

import (
	"context"
	"fmt"
	"strings"

	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
)

// troupeResume implements TROUPE RESUME. It can lose data, so the client must confirm with YES.
func troupeResume(s *session.Session, r *session.LocalCall) {
	confirmed := len(r.Args) == 4 && handler.ArgIs(r, 3, "yes")
	if len(r.Args) > 3 && !confirmed {
		r.Out.Error(reply.ErrSyntax)
		return
	}
	c := s.Server.Membership.Recoverer()
	if c == nil {
		r.Out.Error(handler.ErrJoining(s.Server))
		return
	}
	name := string(r.Args[2])
	replyAsync(s, r, func(ctx context.Context) (func(*reply.Writer), error) {
		st, err := c.Status(ctx)
		if err != nil {
			return nil, err
		}
		wait, err := st.Resumable(name)
		if err != nil {
			return nil, err
		}
		if !confirmed {
			replicas := strings.Join(wait.For, ", ")
			return nil, reply.Error(fmt.Sprintf("ERR resuming %s permanently loses the writes to its %d shards that "+
				"are only on %s: start %[3]s, or run TROUPE RESUME %[1]s YES to confirm", name, wait.Shards, replicas))
		}
		return (*reply.Writer).OK, c.Resume(ctx, name)
	})
}
