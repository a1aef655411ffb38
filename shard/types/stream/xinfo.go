package stream

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var xinfoSpec = command.Spec{
	Name:       "xinfo",
	Number:     343,
	Group:      command.GroupStream,
	Since:      "5.0.0",
	Summary:    "Groups the subcommands that inspect streams",
	Complexity: "Depends on the subcommand",
	Arity:      -2,
	Route:      command.RouteLocal,
	Subs: []*command.Spec{
		&xinfoConsumersSpec,
		&xinfoGroupsSpec,
		&XinfoHelpSpec,
		&xinfoStreamSpec,
	},
}

var xinfoConsumersSpec = command.Spec{
	Name:       "consumers",
	Number:     344,
	Group:      command.GroupStream,
	Since:      "5.0.0",
	Summary:    "Lists the consumers of a consumer group",
	Complexity: "O(N), where N is the number of consumers",
	Arity:      4,
	Flags:      command.ReadOnly | command.Nondeterministic,
	ACL:        command.CatStream,
	Keys: []command.KeySpec{
		{Access: command.RO | command.Access, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Tips:  []string{"nondeterministic_output"},
	Route: command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "group", Type: command.ArgString},
	},
	History: []command.Change{
		{Since: "7.2.0", Description: "Shows `inactive`; `idle` counts from the last attempt to read."},
	},
}

var xinfoGroupsSpec = command.Spec{
	Name:       "groups",
	Number:     345,
	Group:      command.GroupStream,
	Since:      "5.0.0",
	Summary:    "Lists the consumer groups of a stream",
	Complexity: "O(N), where N is the number of groups",
	Arity:      3,
	Flags:      command.ReadOnly,
	ACL:        command.CatStream,
	Keys: []command.KeySpec{
		{Access: command.RO | command.Access, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Route: command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
	},
	History: []command.Change{
		{Since: "7.0.0", Description: "Also returns `entries-read` and `lag`."},
	},
}

// XinfoHelpSpec is the spec of XINFO HELP. The command has no key, so its handler is in package programs.
var XinfoHelpSpec = command.Spec{
	Name:       "help",
	Number:     346,
	Group:      command.GroupStream,
	Since:      "5.0.0",
	Summary:    "Describes the XINFO subcommands",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	ACL:        command.CatStream,
	Route:      command.RouteSaga,
}

// findExisting returns the key's stream. It writes an error if the key is missing or holds another type.
func findExisting(c *engine.Ctx) (s *Stream, ok bool) {
	if s, ok = find(c); ok && s == nil {
		c.Out.Error(reply.ErrNoSuchKey)
		return nil, false
	}
	return s, ok
}

func xinfoConsumers(c *engine.Ctx) {
	s, ok := findExisting(c)
	if !ok {
		return
	}
	g := s.groups.find(c.Args[3])
	if g == nil {
		c.Out.Error(errNoGroupForKey(c.Args[2], c.Args[3]))
		return
	}
	c.Out.Array(len(g.consumers))
	for _, cons := range g.consumers {
		c.Out.Map(4)
		c.Out.BulkString("name")
		c.Out.BulkString(cons.name)
		c.Out.BulkString("pending")
		c.Out.Int(int64(cons.pending.n))
		c.Out.BulkString("idle")
		c.Out.Int(max(c.StreamTime()-cons.seenTime, 0))
		c.Out.BulkString("inactive")
		if cons.activeTime == unknown {
			c.Out.Int(unknown)
		} else {
			c.Out.Int(max(c.StreamTime()-cons.activeTime, 0))
		}
	}
}

func xinfoGroups(c *engine.Ctx) {
	s, ok := findExisting(c)
	if !ok {
		return
	}
	c.Out.Array(len(s.groups))
	for _, g := range s.groups {
		c.Out.Map(6)
		c.Out.BulkString("name")
		c.Out.BulkString(g.name)
		c.Out.BulkString("consumers")
		c.Out.Int(int64(len(g.consumers)))
		c.Out.BulkString("pending")
		c.Out.Int(int64(g.pending.n))
		c.Out.BulkString("last-delivered-id")
		writeID(c.Out, g.lastDelivered)
		s.writeProgress(c.Out, g)
	}
}

// writeProgress writes a group's entries-read and lag fields.
func (s *Stream) writeProgress(w *reply.Writer, g *group) {
	w.BulkString("entries-read")
	writeIntOrNull(w, g.entriesRead, g.entriesRead != unknown)
	w.BulkString("lag")
	lag, known := s.lag(g)
	writeIntOrNull(w, lag, known)
}

func writeIntOrNull(w *reply.Writer, n int64, known bool) {
	if known {
		w.Int(n)
	} else {
		w.Null()
	}
}
