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
		{Name: "entries-added", Type: command.ArgInteger, Token: "ENTRIESADDED", Since: "7.0.0", Optional: true},
		{Name: "max-deleted-id", Type: command.ArgString, Token: "MAXDELETEDID", Since: "7.0.0", Optional: true},
	},
	History: []command.Change{
		{Since: "7.0.0", Description: "Adds the `ENTRIESADDED` and `MAXDELETEDID` options."},
	},
}

const (
	errAdded              reply.Error = "ERR entries_added must be positive"
	errMaxDeletedTooLarge reply.Error = "ERR The ID specified in XSETID is smaller than the provided " +
		"max_deleted_entry_id"
	errBelowDeleted  reply.Error = "ERR The ID specified in XSETID is smaller than current max_deleted_entry_id"
	errSetSmall      reply.Error = "ERR The ID specified in XSETID is smaller than the target stream top item"
	errAddedTooSmall reply.Error = "ERR The entries_added specified in XSETID is smaller than the target " +
		"stream length"
)

func xsetid(c *engine.Ctx) {
	newState, ok := parseSetID(c)
	if !ok {
		return
	}
	s, ok := find(c)
	switch {
	case !ok:
	case s == nil:
		c.Out.Error(reply.ErrNoSuchKey)
	case newState.last.Compare(s.deleted) < 0 && !c.Cfg.HasUpstream(): // Redis 7.0 allows this
		c.Out.Error(errBelowDeleted)
	case s.entries.n > 0 && newState.last.Compare(s.entries.edgeID(true)) < 0:
		c.Out.Error(errSetSmall)
	case s.entries.n > 0 && newState.added != unknown && int64(s.entries.n) > newState.added:
		c.Out.Error(errAddedTooSmall)
	default:
		if newState.added == unknown {
			newState.added = s.added
		}
		if newState.deleted == (ID{}) {
			newState.deleted = s.deleted
		}
		newState.dedup = s.dedup
		s.setState(newState)
		c.Out.OK()
		metadataChanged(c, "xsetid")
	}
}

// parseSetID parses the ID and options of XSETID. On failure it writes the error reply.
func parseSetID(c *engine.Ctx) (newState state, ok bool) {
	if newState.last, ok = parseIDArg(c, 2); !ok {
		return newState, false
	}
	newState.added = unknown
	for i := 3; i < len(c.Args); i += 2 {
		switch hasValue := i+1 < len(c.Args); {
		case hasValue && c.ArgIs(i, "ENTRIESADDED"):
			if newState.added, ok = c.Int(i + 1); ok && newState.added < 0 {
				c.Out.Error(errAdded)
				return newState, false
			}
		case hasValue && c.ArgIs(i, "MAXDELETEDID"):
			if newState.deleted, ok = parseIDArg(c, i+1); ok && newState.last.Compare(newState.deleted) < 0 {
				c.Out.Error(errMaxDeletedTooLarge)
				return newState, false
			}
		default:
			c.Out.Error(reply.ErrSyntax)
			return newState, false
		}
		if !ok {
			return newState, false
		}
	}
	return newState, true
}
