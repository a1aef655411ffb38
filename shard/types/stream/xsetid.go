package stream

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var xsetidSpec = command.Spec{
	Name:       "xsetid",
	Number:     354,
	Group:      command.GroupStream,
	Since:      "5.0.0",
	Summary:    "Sets the last ID and related metadata of a stream",
	Complexity: "O(1)",
	Arity:      -3,
	Flags:      command.Write | command.DenyOOM | command.Fast,
	ACL:        command.CatStream,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "last-id", Type: command.ArgString},
		{Name: "entries_added", Type: command.ArgInteger, Token: "ENTRIESADDED", Since: "7.0.0", Optional: true},
		{Name: "max_deleted_entry_id", Type: command.ArgString, Token: "MAXDELETEDID", Since: "7.0.0", Optional: true},
	},
	History: []command.Change{
		{Since: "7.0.0", What: "Takes `ENTRIESADDED` and `MAXDELETEDID`."},
	},
}

const (
	errAdded              reply.Error = "ERR entries_added must be positive"
	errMaxDeletedTooLarge reply.Error = "ERR The ID specified in XSETID is smaller than the provided " +
		"max_deleted_entry_id"
	errSetSmall      reply.Error = "ERR The ID specified in XSETID is smaller than the target stream top item"
	errAddedTooSmall reply.Error = "ERR The entries_added specified in XSETID is smaller than the target " +
		"stream length"
)

func xsetid(c *engine.Ctx) {
	to, ok := parseSetID(c)
	if !ok {
		return
	}
	s, ok := find(c)
	switch {
	case !ok:
	case s == nil:
		c.Out.Error(reply.ErrNoSuchKey)
	case s.entries.n > 0 && to.last.Compare(s.entries.edgeID(true)) < 0:
		c.Out.Error(errSetSmall)
	case s.entries.n > 0 && to.added != unknown && int64(s.entries.n) > to.added:
		c.Out.Error(errAddedTooSmall)
	default:
		if to.added == unknown {
			to.added = s.added
		}
		if to.deleted == (ID{}) {
			to.deleted = s.deleted
		}
		s.setState(to)
		c.Out.OK()
		c.Notify(engine.NotifyStream, "xsetid")
	}
}

// parseSetID parses the ID and options of XSETID. On failure it writes the error reply.
func parseSetID(c *engine.Ctx) (to state, ok bool) {
	if to.last, ok = parseIDArg(c, 2); !ok {
		return to, false
	}
	to.added = unknown
	for i := 3; i < len(c.Args); i += 2 {
		switch more := i+1 < len(c.Args); {
		case more && c.ArgIs(i, "ENTRIESADDED"):
			if to.added, ok = c.Int(i + 1); ok && to.added < 0 {
				c.Out.Error(errAdded)
				return to, false
			}
		case more && c.ArgIs(i, "MAXDELETEDID"):
			if to.deleted, ok = parseIDArg(c, i+1); ok && to.last.Compare(to.deleted) < 0 {
				c.Out.Error(errMaxDeletedTooLarge)
				return to, false
			}
		default:
			c.Out.Error(reply.ErrSyntax)
			return to, false
		}
		if !ok {
			return to, false
		}
	}
	return to, true
}
