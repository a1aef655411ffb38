package info

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

var slowlogSpec = command.Spec{
	Name:       "slowlog",
	Number:     381,
	Group:      command.GroupServer,
	Since:      "2.2.12",
	Summary:    "Inspects the slow log",
	Complexity: "Depends on the subcommand",
	Arity:      -2,
	Route:      command.RouteLocal,
	Subs: []*command.Spec{
		&slowlogGetSpec,
		&slowlogHelpSpec,
		&slowlogLenSpec,
		&slowlogResetSpec,
	},
}

var slowlogGetSpec = command.Spec{
	Name:       "get",
	Number:     382,
	Group:      command.GroupServer,
	Since:      "2.2.12",
	Summary:    "Returns the most recent slow log entries",
	Complexity: "O(N), where N is the number of entries returned",
	Arity:      -2,
	Flags:      command.Admin | command.Loading | command.Stale,
	Tips:       []string{"request_policy:all_nodes", "nondeterministic_output"},
	Route:      command.RouteLocal,
	NodeScoped: true,
	Args: []command.Arg{
		{Name: "count", Type: command.ArgInteger, Optional: true},
	},
	History: []command.Change{
		{Since: "4.0.0", Description: "Shows the client's address and name."},
	},
}

var slowlogHelpSpec = command.Spec{
	Name:       "help",
	Number:     383,
	Group:      command.GroupServer,
	Since:      "6.2.0",
	Summary:    "Describes the SLOWLOG subcommands",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	Route:      command.RouteLocal,
}

var slowlogLenSpec = command.Spec{
	Name:       "len",
	Number:     384,
	Group:      command.GroupServer,
	Since:      "2.2.12",
	Summary:    "Returns the number of slow log entries",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Admin | command.Loading | command.Stale,
	Tips:       []string{"request_policy:all_nodes", "response_policy:agg_sum", "nondeterministic_output"},
	Route:      command.RouteLocal,
	NodeScoped: true,
}

var slowlogResetSpec = command.Spec{
	Name:       "reset",
	Number:     385,
	Group:      command.GroupServer,
	Since:      "2.2.12",
	Summary:    "Clears the slow log",
	Complexity: "O(N), where N is the number of entries",
	Arity:      2,
	Flags:      command.Admin | command.Loading | command.Stale,
	Tips:       []string{"request_policy:all_nodes", "response_policy:all_succeeded"},
	Route:      command.RouteLocal,
	NodeScoped: true,
}

var slowlogHelpLines = []string{
	"GET [<count>]",
	"    Returns the most recent entries (default: 10; -1 returns all). Each entry consists of",
	"    an ID, the start time (Unix seconds), the duration (microseconds),",
	"    the command's arguments, the client's address and the client's name.",
	"LEN",
	"    Returns the number of slow log entries.",
	"RESET",
	"    Removes all entries.",
}

func slowlogHelp(_ *session.Session, r *session.LocalCall) { handler.WriteHelp(r, slowlogHelpLines) }

const errSlowlogCount reply.Error = "ERR count should be greater than or equal to -1"

// defaultSlowlogCount is the number of entries that SLOWLOG GET returns by default.
const defaultSlowlogCount = 10

// A logSelector returns the log that a command's arguments refer to, or nil if they name none. Its methods are the
// handlers that SLOWLOG and COMMANDLOG share.
type logSelector func(m *stats.CommandMetrics, args [][]byte) *stats.CommandLog

var slowLog logSelector = func(m *stats.CommandMetrics, _ [][]byte) *stats.CommandLog { return &m.SlowLog }

// query collects the replies of all peers, and calls respond with this node's log.
func (selectLog logSelector) query(
	s *session.Session, r *session.LocalCall, respond func(*session.LocalCall, *stats.CommandLog, peer.Replies),
) {
	log := selectLog(s.Server.Metrics, r.Args)
	if log == nil {
		r.Out.Error(errLogType)
		return
	}
	r.QueryPeers(s, func(r *session.LocalCall, replies peer.Replies) { respond(r, log, replies) })
}

// forPeer returns a handler that calls write with the log that a peer's query selects.
func (selectLog logSelector) forPeer(write func(*stats.CommandLog, [][]byte, *reply.Writer)) session.PeerHandler {
	return func(srv *session.Server, args [][]byte, w *reply.Writer) {
		if log := selectLog(srv.Metrics, args); log != nil {
			write(log, args, w)
		} else {
			w.Error(errLogType)
		}
	}
}

func slowlogGet(s *session.Session, r *session.LocalCall) {
	if len(r.Args) > 3 {
		r.Out.Error(handler.ErrBadSubcommand("SLOWLOG", r.Args[1]))
		return
	}
	slowLog.get(s, r)
}

func (selectLog logSelector) get(s *session.Session, r *session.LocalCall) {
	n := int64(defaultSlowlogCount)
	if len(r.Args) > 2 {
		var ok bool
		if n, ok = num.ParseInt(r.Args[2]); !ok || n < -1 {
			r.Out.Error(errSlowlogCount)
			return
		}
	}
	selectLog.query(s, r, func(r *session.LocalCall, log *stats.CommandLog, replies peer.Replies) {
		if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" {
			r.Out.Error(handler.ErrUnresponsive(unresponsive, "its slow log is unavailable"))
			return
		}
		list := log.Latest(n)
		for i := range replies {
			list = append(list, parseSlowlogEntries(replies[i].Reply)...)
		}
		if len(replies) > 0 {
			// Order the entries by completion time, newest first, as in each node's own log.
			slices.SortStableFunc(list, func(a, b stats.LoggedCommand) int {
				return cmp.Compare(b.Began+b.Took, a.Began+a.Took)
			})
		}
		if n >= 0 && int64(len(list)) > n {
			list = list[:n]
		}
		r.Out.Array(len(list))
		for i := range list {
			writeSlowlogEntry(r.Out, &list[i])
		}
	})
}

func writeSlowlogEntry(w *reply.Writer, c *stats.LoggedCommand) {
	w.Array(6)
	w.Int(int64(c.ID))
	w.Int(c.Began / 1e6)
	w.Int(cmp.Or(c.Bytes, c.Took))
	args := c.Args.Args()
	w.Array(len(args))
	for _, arg := range args {
		w.Bulk(arg)
	}
	w.BulkString(c.Client)
	w.BulkString(c.Name)
}

// slowlogEntryFields is the number of values that precede an entry's arguments in the reply of slowlogGetForPeer.
const slowlogEntryFields = 7

// slowlogGetForPeer replies with a flat array that contains the fields of each entry, followed by its arguments.
func slowlogGetForPeer(log *stats.CommandLog, args [][]byte, w *reply.Writer) {
	n := int64(defaultSlowlogCount)
	if len(args) > 2 {
		n = handler.ParseValidatedInt(args[2])
	}
	list := log.Latest(n)
	values := 0
	for i := range list {
		values += slowlogEntryFields + len(list[i].Args.Args())
	}
	w.Array(values)
	for i := range list {
		c, shown := &list[i], list[i].Args.Args()
		for _, n := range []int64{int64(c.ID), c.Began, c.Took, int64(len(shown)), c.Bytes} {
			w.Int(n)
		}
		w.BulkString(c.Client)
		w.BulkString(c.Name)
		for _, arg := range shown {
			w.Bulk(arg)
		}
	}
}

// parseSlowlogEntries parses a response written by slowlogGetForPeer.
func parseSlowlogEntries(response []byte) (list []stats.LoggedCommand) {
	var values []reply.Value
	reply.Elements(response, func(v reply.Value) { values = append(values, v) })
	for len(values) >= slowlogEntryFields {
		c := stats.LoggedCommand{
			ID: uint64(values[0].Int), Began: values[1].Int, Took: values[2].Int,
			Bytes: values[4].Int, Client: string(values[5].Bulk), Name: string(values[6].Bulk),
		}
		args := values[slowlogEntryFields:][:values[3].Int]
		for i := range args {
			c.Args = c.Args.Add(args[i].Bulk)
		}
		list, values = append(list, c), values[slowlogEntryFields+len(args):]
	}
	return list
}

func (selectLog logSelector) length(s *session.Session, r *session.LocalCall) {
	selectLog.query(s, r, func(r *session.LocalCall, log *stats.CommandLog, replies peer.Replies) {
		if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" {
			r.Out.Error(handler.ErrUnresponsive(unresponsive, "its slow log is unavailable"))
			return
		}
		r.Out.Int(int64(log.Len()) + replies.Sum())
	})
}

func slowlogLenForPeer(log *stats.CommandLog, _ [][]byte, w *reply.Writer) {
	w.Int(int64(log.Len()))
}

func (selectLog logSelector) reset(s *session.Session, r *session.LocalCall) {
	selectLog.query(s, r, func(r *session.LocalCall, log *stats.CommandLog, replies peer.Replies) {
		log.Reset()
		if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" {
			r.Out.Error(handler.ErrUnresponsive(unresponsive, "its slow log may not have been reset"))
			return
		}
		r.Out.OK()
	})
}

func slowlogResetForPeer(log *stats.CommandLog, _ [][]byte, w *reply.Writer) {
	log.Reset()
	w.OK()
}
