package cluster

import (
	"context"
	"encoding/json"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/control"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/admin"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

func (h *handlers) troupeStatus(s *session.Session, r *session.LocalCall) {
	c := s.Server.Membership.Recoverer()
	switch reason := s.Server.Loading.Err(); {
	case c == nil && reason != "":
		r.Out.Error(reason)
		return
	case c == nil:
		handler.RunProgram(s, r, isolatedStatusName)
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

const isolatedStatusName = "~isolatedstatus"

// The internal command ~isolatedstatus implements TROUPE STATUS on an isolated node that has no catalog. Such a node
// holds all shards.
var isolatedStatusSpec = command.Spec{
	Name: isolatedStatusName, Number: 308, Group: command.GroupServer, Arity: 1,
	Flags: command.Internal, Route: command.RouteBroadcast,
}

func (h *handlers) isolatedStatus(t *saga.Tx) {
	s := t.Call.Local.(*session.Session)
	v := h.newClusterView(s)
	topo := *v.topo
	topo.Members = v.members
	st := control.StatusOf(&topo)
	steps := t.Steps(t.Shards())
	for i := range steps {
		steps[i] = saga.Step{Cmd: t.Find(admin.StatsName), Args: t.Args[:1], Shard: i}
	}
	t.Do(steps)
	node := st.Node(topo.Self)
	node.Keys, node.Since, node.LastHeartbeat = 0, s.Server.Started.UnixMilli(), t.Call.Now
	for i := range steps {
		var shardStats admin.Stats
		shardStats.AddReply(steps[i].Reply)
		keys := int64(0)
		for _, db := range shardStats.DBs {
			keys += db.Keys
		}
		st.Shards[i].Keys = keys
		node.Keys += keys
	}
	h.writeStatus(t.Out, st)
}
