package aclcmd

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/session/auth"
	"github.com/troupedb/troupe/shard/reply"
)

// defaultACLLogCount is the number of entries that ACL LOG returns by default.
const defaultACLLogCount = 10

func isLogReset(args [][]byte) bool { return len(args) == 3 && handler.EqualFold(args[2], "reset") }

// aclLog implements ACL LOG. It returns or resets the logs of all nodes.
func aclLog(s *session.Session, r *session.LocalCall) {
	n, ok := int64(defaultACLLogCount), checkAtMostOneOption(r)
	if len(r.Args) == 3 && !isLogReset(r.Args) {
		n, ok = handler.IntArg(r, 2, reply.ErrNotInteger)
	}
	if !ok {
		return
	}
	r.QueryPeers(s, func(r *session.LocalCall, replies peer.Replies) {
		switch unresponsive := s.Server.Unresponsive(replies); {
		case unresponsive != "":
			r.Out.Error(handler.ErrUnresponsive(unresponsive, "its ACL log is unavailable"))
		case isLogReset(r.Args):
			aclLogForPeer(s.Server, r.Args, r.Out)
		default:
			list := mergeDenials(s.Server, replies)
			writeDenials(r.Out, list[:min(int64(len(list)), max(n, 0))], s.Server.Clock.UnixMilli())
		}
	})
}

// denialFields is the number of values that aclLogForPeer writes for each entry.
const denialFields = 9

func aclLogForPeer(srv *session.Server, args [][]byte, w *reply.Writer) {
	if isLogReset(args) {
		srv.Denials.Reset()
		w.OK()
		return
	}
	list := srv.Denials.Entries()
	w.Array(denialFields * len(list))
	for _, e := range list {
		w.Int(e.Count)
		w.Int(e.At)
		handler.WriteStrings(w, e.Reason, e.Context, e.Object, e.User, e.Client)
		w.Int(int64(e.ID))
		w.Int(e.Created)
	}
}

// mergeDenials merges this node's entries with those of the peers that responded, newest first.
func mergeDenials(srv *session.Server, replies peer.Replies) []auth.LogEntry {
	list := srv.Denials.Entries()
	for i := range replies {
		var v []reply.Value
		reply.Elements(replies[i].Reply, func(next reply.Value) { v = append(v, next) })
		for ; len(v) >= denialFields; v = v[denialFields:] {
			denial := auth.Denial{Reason: string(v[2].Bulk), Context: string(v[3].Bulk), Object: string(v[4].Bulk),
				User: string(v[5].Bulk)}
			list = append(list, auth.LogEntry{
				Count: v[0].Int, At: v[1].Int, Denial: denial, Client: string(v[6].Bulk), ID: uint64(v[7].Int),
				Created: v[8].Int,
			})
		}
	}
	slices.SortStableFunc(list, func(a, b auth.LogEntry) int { return cmp.Compare(a.At, b.At) })
	slices.Reverse(list)
	return list
}

func writeDenials(w *reply.Writer, list []auth.LogEntry, now int64) {
	w.Array(len(list))
	for _, e := range list {
		w.Map(10)
		w.BulkString("count")
		w.Int(e.Count)
		handler.WriteStrings(w, "reason", e.Reason, "context", e.Context, "object", e.Object, "username", e.User,
			"age-seconds")
		w.Double(float64(max(now-e.At, 0)) / 1000)
		handler.WriteStrings(w, "client-info", e.Client, "entry-id")
		w.Int(int64(e.ID))
		w.BulkString("timestamp-created")
		w.Int(e.Created)
		w.BulkString("timestamp-last-updated")
		w.Int(e.At)
	}
}
