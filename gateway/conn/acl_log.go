package conn

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/access"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
)

// usualDenials is how many entries ACL LOG shows unasked.
const usualDenials = 10

// Describe returns a client's line of CLIENT LIST, without its end.
func Describe(c *session.Session) string {
	return strings.TrimSuffix(string(describe(nil, c, nil, time.Now())), "\n")
}

func resetsLog(args [][]byte) bool { return len(args) == 3 && sameWord(args[2], "reset") }

// aclLog shows or empties the logs of all nodes.
func aclLog(s *session.Session, r *session.LocalCall) {
	n, ok := int64(usualDenials), oneOption(r)
	if len(r.Args) == 3 && !resetsLog(r.Args) {
		n, ok = integer(r, 2, reply.ErrNotInteger)
	}
	if !ok {
		return
	}
	r.AskOthers(s, func(r *session.LocalCall, a session.Answers) {
		switch silent := s.Server.Silent(a); {
		case silent != "":
			r.Out.Error(errSilent(silent, "its part of the log cannot be reached"))
		case resetsLog(r.Args):
			aclLogHere(s.Server, r.Args, r.Out)
		default:
			list := allDenials(s.Server, a)
			writeDenials(r.Out, list[:min(int64(len(list)), max(n, 0))])
		}
	})
}

// denialFields is how many values aclLogHere writes for an entry.
const denialFields = 7

func aclLogHere(srv *session.Server, args [][]byte, w *reply.Writer) {
	if resetsLog(args) {
		srv.Guard.Log.Reset()
		w.OK()
		return
	}
	list := srv.Guard.Log.Entries()
	w.Array(denialFields * len(list))
	for _, e := range list {
		w.Int(e.Count)
		w.Int(e.At)
		writeTexts(w, e.Reason, e.Context, e.Object, e.User, e.Client)
	}
}

// allDenials returns the entries of this node and of those that have answered, the latest first.
func allDenials(srv *session.Server, a session.Answers) []access.Entry {
	list := srv.Guard.Log.Entries()
	for i := range a {
		var v []reply.Value
		reply.Elements(a[i].Reply, func(next reply.Value) { v = append(v, next) })
		for ; len(v) >= denialFields; v = v[denialFields:] {
			what := access.Refusal{Reason: string(v[2].Bulk), Context: string(v[3].Bulk), Object: string(v[4].Bulk), User: string(v[5].Bulk)}
			list = append(list, access.Entry{Count: v[0].Int, At: v[1].Int, Refusal: what, Client: string(v[6].Bulk)})
		}
	}
	slices.SortStableFunc(list, func(a, b access.Entry) int { return cmp.Compare(a.At, b.At) })
	slices.Reverse(list)
	return list
}

func writeDenials(w *reply.Writer, list []access.Entry) {
	now := time.Now().UnixMilli()
	w.Array(len(list))
	for _, e := range list {
		w.Map(7)
		w.BulkString("count")
		w.Int(e.Count)
		writeTexts(w, "reason", e.Reason, "context", e.Context, "object", e.Object, "username", e.User, "age-seconds")
		w.Double(float64(max(now-e.At, 0)) / 1000)
		writeTexts(w, "client-info", e.Client)
	}
}
