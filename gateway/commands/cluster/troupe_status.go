package cluster

import (
	"context"
	"encoding/json"

	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
)

func (h *handlers) troupeStatus(s *session.Session, r *session.LocalCall) {
	c := s.Server.Membership.Recoverer()
	if c == nil {
		r.Out.Error(handler.ErrJoining(s.Server))
		return
	}
	replyAsync(s, r, func(ctx context.Context) (func(*reply.Writer), error) {
		st, err := c.Status(ctx)
		return func(w *reply.Writer) { h.writeStatus(w, st) }, err
	})
}

// writeStatus writes the status as JSON, with the state of backups and of a standby.
func (h *handlers) writeStatus(w *reply.Writer, st *control.ClusterStatus) {
	complete := *st
	complete.Backup, complete.Standby = h.backups.Status().Report(), h.standby.Stats()
	text, err := json.Marshal(&complete)
	if err != nil {
		w.Error(reply.ErrInternal) // not expected: Marshal accepts even invalid UTF-8
		return
	}
	w.Bulk(text)
}
