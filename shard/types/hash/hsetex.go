package hash

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var hsetexSpec = command.Spec{
	Name:       "hsetex",
	Number:     622,
	Group:      command.GroupHash,
	Since:      "8.0.0",
	Summary:    "Sets hash fields and optionally their expiry",
	Complexity: "O(N), where N is the number of fields given",
	Arity:      -6,
	Flags:      command.Write | command.DenyOOM | command.Fast,
	ACL:        command.CatHash,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "condition", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
			{Name: "fnx", Type: command.ArgPureToken, Token: "FNX"},
			{Name: "fxx", Type: command.ArgPureToken, Token: "FXX"},
		}},
		expirationArg("KEEPTTL"),
		{Name: "fields", Type: command.ArgBlock, Token: "FIELDS", Args: []command.Arg{
			{Name: "numfields", Type: command.ArgInteger},
			{Name: "data", Type: command.ArgBlock, Multiple: true, Args: []command.Arg{
				{Name: "field", Type: command.ArgString},
				{Name: "value", Type: command.ArgString},
			}},
		}},
	},
}

const (
	errSetexTimes      reply.Error = "ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified"
	errSetexConditions reply.Error = "ERR Only one of FXX or FNX arguments can be specified"
)

func hsetex(c *engine.Ctx) {
	o := parseSetex(c.Args, c.Now())
	if o.err != "" {
		c.Out.Error(o.err)
		return
	}
	omitted := ""
	if o.fnx && !o.xx { // The command replaces an expired hash, so subscribers need not see its deletion.
		omitted = "del"
	}
	r, ok := c.FindHashOmitting(omitted)
	if !ok {
		return
	}
	h := openToWrite(c, r, o.fields, 2)
	if !o.allows(&h) {
		c.Out.Int(0)
		return
	}
	switch {
	case o.keepTTL:
		h.Update(c.Cfg, o.fields...)
	case o.timed && hasPassed(c, o.expiry): // As in Redis, the fields are set and then deleted.
		h.Set(c.Cfg, o.fields...)
		for i := 0; i < len(o.fields); i += 2 {
			h.Delete(o.fields[i])
		}
	default:
		h.setAll(c.Cfg, o.fields, o.expiry)
	}
	fields := eventFields(c, o.fields)
	c.FieldsChanged("hset", fields)
	if o.timed {
		h.notifyExpire(c, o.expiry, fields)
	}
	c.Out.Int(1)
}

// setexOptions holds the arguments of HSETEX.
type setexOptions struct {
	options
	keepTTL  bool
	fnx, fxx bool // no field may exist, or every field must exist
	nx, xx   bool // Valkey's options: the key must not exist, or must exist
}

func parseSetex(args [][]byte, now int64) (o setexOptions) {
	for o.options = (options{command: "hsetex", now: now, rest: args[2:]}); o.more(); {
		switch hasCondition := o.fnx || o.fxx; {
		case o.accept("FIELDS"):
			o.takeFields(2, errInvalidCount)
		case o.acceptTime(o.keepTTL, errSetexTimes):
		case o.accept("KEEPTTL"):
			o.failIf(o.timed || o.keepTTL, errSetexTimes)
			o.keepTTL = true
		case o.accept("FNX"):
			o.failIf(hasCondition, errSetexConditions)
			o.fnx = true
		case o.accept("FXX"):
			o.failIf(hasCondition, errSetexConditions)
			o.fxx = true
		case o.accept("NX"):
			o.nx = true
		case o.accept("XX"):
			o.xx = true
		default:
			o.failUnknown()
		}
	}
	o.failIf(o.nx && o.xx, reply.ErrSyntax)
	o.failIf(o.fields == nil, errMissingFields)
	return o
}

// allows reports whether the conditions hold for h.
func (o *setexOptions) allows(h *Hash) bool {
	if o.nx && h.Exists() || o.xx && !h.Exists() {
		return false
	}
	for i := 0; (o.fnx || o.fxx) && i < len(o.fields); i += 2 {
		if h.Has(o.fields[i]) != o.fxx {
			return false
		}
	}
	return true
}
