package hash

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

var hgetexSpec = command.Spec{
	Name:       "hgetex",
	Number:     621,
	Group:      command.GroupHash,
	Since:      "8.0.0",
	Summary:    "Returns the values of hash fields and optionally changes their expiry",
	Complexity: "O(N), where N is the number of fields given",
	Arity:      -5,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatHash,
	Keys:       command.Key1(command.RW | command.Access | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		expirationArg("PERSIST"),
		fieldsArg,
	},
}

const errGetexTimes reply.Error = "ERR Only one of EX, PX, EXAT, PXAT or PERSIST arguments can be specified"

func hgetex(c *engine.Ctx) {
	r, ok := c.FindKind(keyspace.Hash)
	if !ok {
		return
	}
	o, persist := parseGetex(c.Args, c.Now())
	if o.err != "" {
		c.Out.Error(o.err)
		return
	}
	mayBeTooLarge := len(o.fields) > 1 || c.ExceedsReplyRoom(r)
	h, changed := openToWrite(c, r, o.fields, 1), changedFields{}
	if mayBeTooLarge && !valuesFit(c, &h, o.fields) {
		return
	}
	c.Out.Array(len(o.fields))
	for _, field := range o.fields {
		value, exists := h.Get(field)
		if !exists {
			c.Out.Null()
			continue
		}
		write(c, value)
		if o.timed {
			h.expire(c, field, o.expiry)
		}
		if o.timed || persist && h.persist(field) {
			changed.add(c, field)
		}
	}
	switch {
	case changed.count == 0:
	case persist:
		c.FieldsChanged("hpersist", changed.names)
	default:
		h.notifyExpire(c, o.expiry, changed.names)
	}
}

func parseGetex(args [][]byte, now int64) (o options, persist bool) {
	for o = (options{command: "hgetex", now: now, rest: args[2:]}); o.more(); {
		switch {
		case o.accept("FIELDS"):
			o.takeFields(1, errInvalidCount)
		case o.acceptTime(persist, errGetexTimes):
		case o.accept("PERSIST"):
			o.failIf(o.timed || persist, errGetexTimes)
			persist = true
		default:
			o.failUnknown()
		}
	}
	o.failIf(o.fields == nil, errMissingFields)
	return o, persist
}

// valuesFit is engine.Ctx.ReplyFits for the values of the given fields.
func valuesFit(c *engine.Ctx, h *Hash, fields [][]byte) bool {
	return c.ReplyFits(func(*reply.Writer) {
		for _, field := range fields {
			writeField(c, h, field)
		}
	})
}
