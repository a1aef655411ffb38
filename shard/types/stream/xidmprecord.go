package stream

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var xidmprecordSpec = command.Spec{
	Name:       "xidmprecord",
	Number:     650,
	Group:      command.GroupStream,
	Since:      "8.6.2",
	Summary:    "Records the idempotent ID of an existing entry; used in append-only files",
	Complexity: "O(log(N)), where N is the length of the stream",
	Arity:      5,
	Flags:      command.Write | command.DenyOOM | command.Fast,
	ACL:        command.CatStream,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "pid", Type: command.ArgString},
		{Name: "iid", Type: command.ArgString},
		{Name: "stream-id", Type: command.ArgString},
	},
}

const (
	errNoProducer reply.Error = "ERR producer ID must be non-empty"
	errNoIID      reply.Error = "ERR idempotent ID must be non-empty"
	errNoEntry    reply.Error = "ERR No such message in stream"
	errIIDInUse   reply.Error = "ERR IID already exists for this producer with a different stream ID"
)

func xidmprecord(c *engine.Ctx) {
	id, ok := parseIDArg(c, 4)
	if !ok {
		return
	}
	name, iid := c.Args[2], c.Args[3]
	if errReply := checkRecord(name, iid); errReply != "" {
		c.Out.Error(errReply)
		return
	}
	s, ok := findExisting(c)
	if !ok {
		return
	}
	_, exists := s.entries.get(id)
	switch old := s.liveRecord(c, name, iid); {
	case !exists:
		c.Out.Error(errNoEntry)
	case old != nil && old.entry != id:
		c.Out.Error(errIIDInUse)
	case old != nil:
		c.Out.OK()
	default:
		s.recordIID(c, name, iid, id)
		c.Out.OK()
	}
}

// checkRecord returns the error for an invalid producer or idempotent ID, if any.
func checkRecord(name, iid []byte) reply.Error {
	switch {
	case len(name) == 0:
		return errNoProducer
	case len(name) > MaxName:
		return errLongProducer
	case len(iid) == 0:
		return errNoIID
	}
	return ""
}
