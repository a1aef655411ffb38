package stream

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var xgroupSpec = command.Spec{
	Name:       "xgroup",
	Number:     336,
	Group:      command.GroupStream,
	Since:      "5.0.0",
	Summary:    "Groups the subcommands that manage consumer groups",
	Complexity: "Depends on the subcommand",
	Arity:      -2,
	Route:      command.RouteLocal,
	Subs: []*command.Spec{
		&xgroupCreateSpec,
		&xgroupCreateconsumerSpec,
		&xgroupDelconsumerSpec,
		&xgroupDestroySpec,
		&XgroupHelpSpec,
		&xgroupSetidSpec,
	},
}

var xgroupCreateSpec = command.Spec{
	Name:       "create",
	Number:     337,
	Group:      command.GroupStream,
	Since:      "5.0.0",
	Summary:    "Creates a consumer group on a stream",
	Complexity: "O(1)",
	Arity:      -5,
	Flags:      command.Write | command.DenyOOM,
	ACL:        command.CatStream,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Insert, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Route: command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "group", Type: command.ArgString},
		{Name: "id-selector", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "id", Type: command.ArgString},
			{Name: "new-id", Type: command.ArgPureToken, Token: "$"},
		}},
		{Name: "mkstream", Type: command.ArgPureToken, Token: "MKSTREAM", Optional: true},
		{Name: "entriesread", Type: command.ArgInteger, Display: "entries-read", Token: "ENTRIESREAD", Optional: true},
	},
	History: []command.Change{
		{Since: "7.0.0", Description: "Adds the `ENTRIESREAD` option."},
	},
}

var xgroupSetidSpec = command.Spec{
	Name:       "setid",
	Number:     342,
	Group:      command.GroupStream,
	Since:      "5.0.0",
	Summary:    "Sets the last delivered ID of a consumer group",
	Complexity: "O(1)",
	Arity:      -5,
	Flags:      command.Write,
	ACL:        command.CatStream,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Update, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Route: command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "group", Type: command.ArgString},
		{Name: "id-selector", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "id", Type: command.ArgString},
			{Name: "new-id", Type: command.ArgPureToken, Token: "$"},
		}},
		{Name: "entriesread", Type: command.ArgInteger, Display: "entries-read", Token: "ENTRIESREAD", Optional: true},
	},
	History: []command.Change{
		{Since: "7.0.0", Description: "Adds the `ENTRIESREAD` option."},
	},
}

var xgroupDestroySpec = command.Spec{
	Name:       "destroy",
	Number:     340,
	Group:      command.GroupStream,
	Since:      "5.0.0",
	Summary:    "Removes a consumer group",
	Complexity: "O(N), where N is the number of its pending entries",
	Arity:      4,
	Flags:      command.Write,
	ACL:        command.CatStream,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Delete, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Route: command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "group", Type: command.ArgString},
	},
}

var xgroupCreateconsumerSpec = command.Spec{
	Name:       "createconsumer",
	Number:     338,
	Group:      command.GroupStream,
	Since:      "6.2.0",
	Summary:    "Adds a consumer to a consumer group",
	Complexity: "O(1)",
	Arity:      5,
	Flags:      command.Write | command.DenyOOM | command.Nondeterministic,
	ACL:        command.CatStream,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Insert, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Route: command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "group", Type: command.ArgString},
		{Name: "consumer", Type: command.ArgString},
	},
}

var xgroupDelconsumerSpec = command.Spec{
	Name:       "delconsumer",
	Number:     339,
	Group:      command.GroupStream,
	Since:      "5.0.0",
	Summary:    "Removes a consumer and its pending entries",
	Complexity: "O(N), where N is the number of its pending entries",
	Arity:      5,
	Flags:      command.Write,
	ACL:        command.CatStream,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Delete, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Route: command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "group", Type: command.ArgString},
		{Name: "consumer", Type: command.ArgString},
	},
}

// XgroupHelpSpec is the spec of XGROUP HELP. The command has no key, so its handler is in package programs.
var XgroupHelpSpec = command.Spec{
	Name:       "help",
	Number:     341,
	Group:      command.GroupStream,
	Since:      "5.0.0",
	Summary:    "Describes the XGROUP subcommands",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	ACL:        command.CatStream,
	Route:      command.RouteSaga,
}

const (
	errEntriesRead reply.Error = "ERR value for ENTRIESREAD must be positive or -1"
	errNoKey       reply.Error = "ERR The XGROUP subcommand requires the key to exist. " +
		"Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically."
	errBusyGroup reply.Error = "BUSYGROUP Consumer Group name already exists"
)

// groupOptions holds the options that follow the ID in XGROUP CREATE and XGROUP SETID.
type groupOptions struct {
	entriesRead int64
	mkStream    bool
}

// parseGroupOptions parses the options of XGROUP CREATE or XGROUP SETID. On failure it writes the error reply.
func parseGroupOptions(c *engine.Ctx, create bool) (o groupOptions, ok bool) {
	o.entriesRead = unknown
	for i := 5; i < len(c.Args); i++ {
		switch {
		case create && c.ArgIs(i, "MKSTREAM"):
			o.mkStream = true
		case i+1 < len(c.Args) && c.ArgIs(i, "ENTRIESREAD"):
			i++
			if o.entriesRead, ok = c.Int(i); !ok {
				return o, false
			}
			if o.entriesRead < 0 && o.entriesRead != unknown {
				c.Out.Error(errEntriesRead)
				return o, false
			}
		default:
			c.Out.Error(reply.SubcommandSyntax("XGROUP", c.Args[1]))
			return o, false
		}
	}
	return o, true
}

// findGroup returns the stream and group named in the arguments. On failure it writes the error reply. If allowMissing
// is set, a missing group is not an error, and g is nil.
func findGroup(c *engine.Ctx, allowMissing bool) (s *Stream, g *group, ok bool) {
	if s, ok = find(c); !ok {
		return nil, nil, false
	}
	if s == nil {
		c.Out.Error(errNoKey)
		return nil, nil, false
	}
	if g = s.groups.find(c.Args[3]); g == nil && !allowMissing {
		c.Out.Error(errNoGroupForKey(c.Args[2], c.Args[3]))
		return nil, nil, false
	}
	return s, g, true
}

// parseGroupID parses argument 4, which is an ID or "$" for the stream's last ID. On failure it writes the error reply.
func parseGroupID(c *engine.Ctx, s *Stream, parse func(text []byte, seq uint64) (ID, bool)) (id ID, ok bool) {
	if string(c.Args[4]) == "$" {
		if s != nil {
			id = s.last
		}
		return id, true
	}
	if id, ok = parse(c.Args[4], 0); !ok {
		c.Out.Error(ErrID)
	}
	return id, ok
}

func xgroupCreate(c *engine.Ctx) {
	o, ok := parseGroupOptions(c, true)
	if !ok || !checkName(c, 3) {
		return
	}
	s, ok := find(c)
	if !ok {
		return
	}
	if s == nil && !o.mkStream {
		c.Out.Error(errNoKey)
		return
	}
	if len(c.Args) > 8 {
		c.Out.Error(reply.SubcommandSyntax("XGROUP", c.Args[1]))
		return
	}
	id, ok := parseGroupID(c, s, ParseID)
	if !ok {
		return
	}
	if s != nil && s.groups.find(c.Args[3]) != nil {
		c.Out.Error(errBusyGroup)
		return
	}
	if s == nil {
		s = create(c)
		c.Changed(engine.NotifyStream, "xgroup-create")
	} else {
		metadataChanged(c, "xgroup-create")
	}
	s.setGroup(c.Args[3], id, min(o.entriesRead, s.added))
	c.Out.OK()
}

func xgroupSetid(c *engine.Ctx) {
	o, ok := parseGroupOptions(c, false)
	if !ok {
		return
	}
	s, g, ok := findGroup(c, false)
	if !ok {
		return
	}
	if n := len(c.Args); n != 5 && n != 7 {
		c.Out.Error(reply.SubcommandSyntax("XGROUP", c.Args[1]))
		return
	}
	id, ok := parseGroupID(c, s, parseBound)
	if !ok {
		return
	}
	s.setGroup([]byte(g.name), id, min(o.entriesRead, s.added))
	c.Out.OK()
	metadataChanged(c, "xgroup-setid")
}

func xgroupDestroy(c *engine.Ctx) {
	s, g, ok := findGroup(c, true)
	switch {
	case !ok:
	case g == nil:
		c.Out.Int(0)
	case !c.ExceedsChangeBudget(g.pending.n + len(g.consumers)):
		s.destroyGroup(g)
		c.Out.Int(1)
		metadataChanged(c, "xgroup-destroy")
		c.SignalReady()
	}
}

func xgroupCreateconsumer(c *engine.Ctx) {
	s, g, ok := findGroup(c, false)
	switch {
	case !ok || !checkName(c, 4):
	case g.consumer(c.Args[4]) != nil:
		c.Out.Int(0)
	default:
		s.markSeen(c, g, c.Args[4])
		c.Out.Int(1)
	}
}

func xgroupDelconsumer(c *engine.Ctx) {
	s, g, ok := findGroup(c, false)
	if !ok {
		return
	}
	pending := 0
	if cons := g.consumer(c.Args[4]); cons != nil {
		pending = cons.pending.n
		if c.ExceedsChangeBudget(pending) {
			return
		}
		s.removeConsumer(g, cons)
		metadataChanged(c, "xgroup-delconsumer")
	}
	c.Out.Int(int64(pending))
}

// metadataChanged counts a change that leaves a stream's entries as they are, and publishes its keyspace event. As in
// Redis, such a change does not affect WATCH.
func metadataChanged(c *engine.Ctx, event string) {
	c.CountChanges(1)
	c.Notify(engine.NotifyStream, event)
}
