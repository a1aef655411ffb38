package stream

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var xdelexSpec = command.Spec{
	Name:       "xdelex",
	Number:     646,
	Group:      command.GroupStream,
	Since:      "8.2.0",
	Summary:    "Removes entries from a stream, with control over the consumer groups that refer to them",
	Complexity: "O(G*log(N)) per ID, where G is the number of groups and N is the length of the stream",
	Arity:      -5,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatStream,
	Keys:       command.Key1(command.RW | command.Delete),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		policyArg,
		idsArg,
	},
}

var xackdelSpec = command.Spec{
	Name:       "xackdel",
	Number:     647,
	Group:      command.GroupStream,
	Since:      "8.2.0",
	Summary:    "Acknowledges pending entries of a consumer group and removes them from the stream",
	Complexity: "O(G*log(N)) per ID, where G is the number of groups and N is the length of the stream",
	Arity:      -6,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatStream,
	Keys:       command.Key1(command.RW | command.Update | command.Delete),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "group", Type: command.ArgString},
		policyArg,
		idsArg,
	},
}

var idsArg = command.Arg{Name: "ids", Type: command.ArgBlock, Token: "IDS", Args: []command.Arg{
	{Name: "numids", Type: command.ArgInteger},
	{Name: "id", Type: command.ArgString, Multiple: true},
}}

const (
	errIDCount    reply.Error = "ERR Number of IDs must be a positive integer"
	errMissingIDs reply.Error = "ERR The `numids` parameter must match the number of arguments"
	errNoIDs      reply.Error = "ERR IDS option is required"
)

// The results that XDELEX and XACKDEL return for each ID.
const (
	resultMissing    = -1
	resultDeleted    = 1
	resultReferenced = 2
)

// deletion holds the arguments of XDELEX or XACKDEL.
type deletion struct {
	policy referencePolicy
	ids    [][]byte
}

// parse parses the options. On failure it writes the error reply.
func (d *deletion) parse(c *engine.Ctx, args [][]byte) bool {
	for ; len(args) > 0; args = args[1:] {
		if d.policy.parse(args[0]) {
			continue
		}
		if len(args) < 2 || !engine.IsKeyword(args[0], "IDS") {
			c.Out.Error(reply.ErrSyntax)
			return false
		}
		if d.ids = parseIDList(c, args[1:], errIDCount, errMissingIDs); d.ids == nil {
			return false
		}
		args = args[1+len(d.ids):]
	}
	if d.ids == nil {
		c.Out.Error(errNoIDs)
	}
	return d.ids != nil
}

// parseIDList returns the IDs that follow their number in args[0]. On failure it writes one of the errors and returns
// nil.
func parseIDList(c *engine.Ctx, args [][]byte, errCount, errMissing reply.Error) (ids [][]byte) {
	switch n, ok := num.ParseInt(args[0]); {
	case !ok || n < 1:
		c.Out.Error(errCount)
	case n >= int64(len(args)):
		c.Out.Error(errMissing)
	default:
		ids = args[1 : 1+n]
	}
	return ids
}

// run replies with the result of deleteOne for each ID. If the stream or the group is missing, so is every entry.
func (d *deletion) run(c *engine.Ctx, s *Stream, missing bool, deleteOne func(ID) (result int64)) {
	if missing {
		c.Out.Array(len(d.ids))
		for range d.ids {
			c.Out.Int(resultMissing)
		}
		return
	}
	ids, ok := parseIDs(c, d.ids)
	if !ok {
		return
	}
	before := s.entries.n
	c.Out.Array(len(ids))
	for _, id := range ids {
		c.Out.Int(deleteOne(id))
	}
	if s.entries.n < before {
		c.Changed(engine.NotifyStream, "xdel")
	}
}

func xdelex(c *engine.Ctx) {
	var d deletion
	s, ok := find(c)
	if !ok || !d.parse(c, c.Args[2:]) {
		return
	}
	d.run(c, s, s == nil, func(id ID) int64 {
		switch {
		case !s.prepareDeletion(id, d.policy):
			return resultReferenced
		case s.delete(id):
			return resultDeleted
		}
		return resultMissing
	})
}

func xackdel(c *engine.Ctx) {
	var d deletion
	s, g, ok := findWithGroup(c, 2)
	if !ok || !d.parse(c, c.Args[3:]) {
		return
	}
	d.run(c, s, g == nil, func(id ID) int64 {
		if g.pending.get(id) == nil {
			return resultMissing
		}
		s.acknowledge(g, id)
		if !s.prepareDeletion(id, d.policy) {
			return resultReferenced
		}
		s.delete(id)
		return resultDeleted
	})
}
