package connection

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/tracking"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var clientInfoSpec = command.Spec{
	Name:       "info",
	Number:     21,
	Group:      command.GroupConnection,
	Since:      "6.2.0",
	Summary:    "Describes this connection",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.NoScript | command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
}

var clientListSpec = command.Spec{
	Name:       "list",
	Number:     23,
	Group:      command.GroupConnection,
	Since:      "2.4.0",
	Summary:    "Lists client connections",
	Complexity: "O(N), where N is the number of connections",
	Arity:      -2,
	Flags:      command.Admin | command.NoScript | command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
	NodeScoped: true,
	Args: []command.Arg{
		{Name: "client-type", Type: command.ArgOneOf, Token: "TYPE", Since: "5.0.0", Optional: true,
			Args: []command.Arg{
				{Name: "normal", Type: command.ArgPureToken, Token: "NORMAL"},
				{Name: "master", Type: command.ArgPureToken, Token: "MASTER"},
				{Name: "replica", Type: command.ArgPureToken, Token: "REPLICA"},
				{Name: "pubsub", Type: command.ArgPureToken, Token: "PUBSUB"},
			}},
		{Name: "client-id", Type: command.ArgInteger, Token: "ID", Since: "6.2.0", Optional: true, Multiple: true},
	},
	History: []command.Change{
		{Since: "2.8.12", Description: "Shows `id`."},
		{Since: "5.0.0", Description: "Adds the `TYPE` option."},
		{Since: "6.0.0", Description: "Shows `user`."},
		{Since: "6.2.0", Description: "Shows `argv-mem`, `tot-mem`, `laddr` and `redir`; takes `ID`."},
		{Since: "7.0.0", Description: "Shows `resp`, `multi-mem`, `rbs` and `rbp`."},
		{Since: "7.0.3", Description: "Shows `ssub`."},
		{Since: "7.2.0", Description: "Shows `lib-name` and `lib-ver`."},
		{Since: "7.4.0", Description: "Shows `watch`."},
		{Since: "8.0.0", Description: "Shows `io-thread`."},
	},
}

const errInvalidClientID reply.Error = "ERR Invalid client ID"

func clientInfo(s *session.Session, r *session.LocalCall) {
	s.UpdateInfo(0)
	r.Out.Verbatim("txt", appendClientLine(nil, s, r, s.Server.Clock.Now()))
}

func clientList(s *session.Session, r *session.LocalCall) {
	filter, err := parseListFilter(r.Args)
	if err == "" {
		err = filter.checkUsers(s.Server)
	}
	if err != "" {
		r.Out.Error(err)
		return
	}
	input := s.InputBytes() // captured now, because the reply may be written in a later event loop iteration
	peers := s.Server.Peers()
	// A fenced node has lost quorum, so it lists only its own clients.
	if s.Port.NodeScoped(r.Cmd) || s.Server.Lease.Fenced() {
		peers = nil
	}
	r.QueryNodes(s, peers, r.Args, func(r *session.LocalCall, replies peer.Replies) {
		if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" {
			r.Out.Error(handler.ErrUnresponsive(unresponsive, "its clients cannot be listed"))
			return
		}
		s.UpdateInfo(input)
		buf := listBuffers.Get().(*[]byte)
		defer listBuffers.Put(buf)
		lines, text := filter.lines((*buf)[:0], s.Server, s, r)
		*buf = text
		if len(replies) == 0 && filter.ids == nil {
			r.Out.Verbatim("txt", text)
			return
		}
		replies.Each(func(_ topology.MemberNumber, v reply.Value) {
			lines = append(lines, parseClientLines(v.Bulk)...)
		})
		slices.SortFunc(lines, func(a, b clientLine) int { return cmp.Compare(a.id, b.id) })
		if joined, ok := filter.join(lines, s.Server.Shards.Config().ReplyLimit(engine.Normal)); ok {
			r.Out.Verbatim("txt", joined)
		} else {
			r.Out.Error(reply.ErrTooLarge)
		}
	})
}

func clientListForPeer(srv *session.Server, args [][]byte, w *reply.Writer) {
	filter, err := parseListFilter(args)
	if err != "" {
		w.Error(err)
		return
	}
	_, text := filter.lines(nil, srv, nil, nil)
	w.Bulk(text)
}

func parseListFilter(args [][]byte) (*clientFilter, reply.Error) {
	f := &clientFilter{}
	return f, f.parse(args[2:], func(arg []byte) (int64, reply.Error) {
		if id, ok := num.ParseInt(arg); ok {
			return id, ""
		}
		return 0, errInvalidClientID
	})
}

// clientLine is one line of CLIENT LIST output.
type clientLine struct {
	id   int64
	text []byte
}

// listBuffers pools the buffers for CLIENT LIST output, which can be large.
var listBuffers = sync.Pool{New: func() any { return new([]byte) }}

// lines appends one line to text for each matching local client, in ID order. It returns the individual lines and the
// extended text. sender and r are nil if the request came from a peer node.
func (f *clientFilter) lines(
	text []byte, srv *session.Server, sender *session.Session, r *session.LocalCall,
) (lines []clientLine, extended []byte) {
	clients, now := srv.Clients.List(), srv.Clock.Now()
	text = slices.Grow(text, typicalLineBytes*len(clients))
	lines = make([]clientLine, 0, len(clients))
	for _, c := range clients {
		if f.matches(c, sender, now) {
			start := len(text)
			text = appendClientLine(text, c, r, now)
			lines = append(lines, clientLine{int64(c.ID), text[start:]})
		}
	}
	return lines, text
}

// typicalLineBytes is the space preallocated for each client's line.
const typicalLineBytes = 512

// parseClientLines splits a peer's CLIENT LIST output into lines. Each line starts with "id=".
func parseClientLines(text []byte) (lines []clientLine) {
	for line := range bytes.Lines(text) {
		id, _, _ := bytes.Cut(bytes.TrimPrefix(line, []byte("id=")), []byte(" "))
		lines = append(lines, clientLine{handler.ParseValidatedInt(id), line})
	}
	return lines
}

// join concatenates lines, which must be sorted by ID, in the order that the client requested. It returns false if
// repeated IDs make the output longer than limit bytes.
func (f *clientFilter) join(lines []clientLine, limit int) (out []byte, ok bool) {
	if f.ids == nil {
		for i := range lines {
			out = append(out, lines[i].text...)
		}
		return out, true
	}
	for _, id := range f.ids {
		if len(out) > limit {
			return nil, false
		}
		i, ok := slices.BinarySearchFunc(lines, id, func(l clientLine, id int64) int { return cmp.Compare(l.id, id) })
		if ok {
			out = append(out, lines[i].text...)
		}
	}
	return out, true
}

// appendClientLine appends the CLIENT LIST line for c. r is the calling command, or nil if the request came from a peer
// node. The memory fields count only the buffers that the client owns, and an idle client owns none.
func appendClientLine(dst []byte, c *session.Session, r *session.LocalCall, now time.Time) []byte {
	info := c.Info()
	queued := info.Queued
	if r != nil && r.Tx != nil && len(r.Tx.Call.Queue) > 0 && r.Tx.Call.Local == c {
		queued = len(r.Tx.Call.Queue)
	}
	number := func(name string, n int64) {
		dst = append(dst, ' ')
		dst = append(dst, name...)
		dst = strconv.AppendInt(append(dst, '='), n, 10)
	}
	text := func(name, value string) {
		dst = append(dst, ' ')
		dst = append(append(append(dst, name...), '='), value...)
	}
	dst = strconv.AppendUint(append(dst, "id="...), c.ID, 10)
	text("addr", c.Conn.Remote)
	text("laddr", c.Conn.Local)
	number("fd", int64(c.Conn.FD()))
	text("name", info.Name)
	number("age", int64(now.Sub(info.Since)/time.Second))
	number("idle", max(0, now.UnixMilli()-info.LastActive)/1000)
	text("flags", clientFlags(info, queued, c.Conn.IsUnix()))
	number("db", int64(info.DB))
	number("sub", int64(info.SubKinds[0]))
	number("psub", int64(info.SubKinds[1]))
	number("ssub", int64(info.SubKinds[2]))
	number("multi", int64(queued))
	number("watch", int64(info.Watches))
	number("qbuf", int64(info.Unread+info.LargeArgReceived))
	number("qbuf-free", int64(info.LargeArgSize-info.LargeArgReceived))
	number("argv-mem", int64(info.ArgBytes))
	number("multi-mem", int64(info.QueuedBytes))
	number("rbs", int64(info.Unsent))
	number("rbp", int64(info.Unsent))
	number("obl", 0)
	number("oll", int64(min(info.Unsent, 1)))
	number("omem", int64(info.Unsent))
	number("omem-shared", 0) // Replies never share memory with the stored values.
	number("omem-unshared", int64(info.Unsent))
	number("tot-mem", info.Bytes())
	text("events", clientEvents(info))
	text("cmd", info.Command)
	text("user", info.User.Name)
	number("redir", tracking.RedirectID(info.Tracking))
	number("resp", int64(info.Proto))
	text("lib-name", info.Library[0])
	text("lib-ver", info.Library[1])
	number("io-thread", int64(c.LoopNumber()))
	number("tot-net-in", int64(info.Traffic.BytesIn))
	number("tot-net-out", int64(info.Traffic.BytesOut))
	number("tot-cmds", int64(info.Traffic.Commands))
	number("read-events", int64(info.Traffic.Reads))
	number("avg-pipeline-len-sum", int64(info.Traffic.Commands))
	number("avg-pipeline-len-cnt", int64(info.Traffic.Pipelines))
	return append(dst, '\n')
}

func clientFlags(info session.ClientInfo, queued int, unix bool) string {
	var b strings.Builder
	t := info.Tracking
	for _, f := range []struct {
		holds bool
		flag  byte
	}{{info.Monitors, 'O'}, {info.Link.Is(session.RoleDownstream), 'S'}, {info.Link.Is(session.RoleUpstream), 'M'},
		{info.Subs > 0, 'P'}, {queued >= 0, 'x'}, {info.Blocked, 'b'},
		{t != nil, 't'}, {t != nil && t.Broken.Load(), 'R'}, {t != nil && t.Broadcast, 'B'}, {unix, 'U'},
		{info.ReadOnly, 'r'}, {info.NoEvict, 'e'}, {info.NoTouch, 'T'}} {
		if f.holds {
			b.WriteByte(f.flag)
		}
	}
	if b.Len() == 0 {
		return "N"
	}
	return b.String()
}

func clientEvents(info session.ClientInfo) string {
	if info.Unsent > 0 {
		return "rw"
	}
	return "r"
}

// DescribeClient returns a client's CLIENT LIST line without the trailing newline.
func DescribeClient(c *session.Session) string {
	return strings.TrimSuffix(string(appendClientLine(nil, c, nil, c.Server.Clock.Now())), "\n")
}
