package stream

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var xaddSpec = command.Spec{
	Name:       "xadd",
	Number:     332,
	Group:      command.GroupStream,
	Since:      "5.0.0",
	Summary:    "Appends an entry to a stream",
	Complexity: "O(1), plus O(N) to trim N entries",
	Arity:      -5,
	Flags:      command.Write | command.DenyOOM | command.Fast | command.Nondeterministic,
	ACL:        command.CatStream,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Update, Begin: command.Begin{Index: 1}, Find: command.Find{Step: 1},
			Notes: "UPDATE instead of INSERT because of the optional trimming feature"},
	},
	Tips:  []string{"nondeterministic_output"},
	Route: command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "nomkstream", Type: command.ArgPureToken, Token: "NOMKSTREAM", Since: "6.2.0", Optional: true},
		{Name: "trim", Type: command.ArgBlock, Optional: true, Args: []command.Arg{
			{Name: "strategy", Type: command.ArgOneOf, Args: []command.Arg{
				{Name: "maxlen", Type: command.ArgPureToken, Token: "MAXLEN"},
				{Name: "minid", Type: command.ArgPureToken, Token: "MINID", Since: "6.2.0"},
			}},
			{Name: "operator", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
				{Name: "equal", Type: command.ArgPureToken, Token: "="},
				{Name: "approximately", Type: command.ArgPureToken, Token: "~"},
			}},
			{Name: "threshold", Type: command.ArgString},
			{Name: "count", Type: command.ArgInteger, Token: "LIMIT", Since: "6.2.0", Optional: true},
		}},
		{Name: "id_or_auto", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "auto_id", Type: command.ArgPureToken, Token: "*"},
			{Name: "id", Type: command.ArgString},
		}},
		{Name: "field_value", Type: command.ArgBlock, Multiple: true, Args: []command.Arg{
			{Name: "field", Type: command.ArgString},
			{Name: "value", Type: command.ArgString},
		}},
	},
	History: []command.Change{
		{Since: "6.2.0", Description: "Adds the `NOMKSTREAM`, `MINID` and `LIMIT` options."},
		{Since: "7.0.0", Description: "Accepts an ID of the form `<ms>-*`."},
	},
}

const (
	errZeroID    reply.Error = "ERR The ID specified in XADD must be greater than 0-0"
	errSmallID   reply.Error = "ERR The ID specified in XADD is equal or smaller than the target stream top item"
	errExhausted reply.Error = "ERR The stream has exhausted the last possible ID, unable to add more items"
)

// addOptions holds the arguments of XADD between the key and the first field.
type addOptions struct {
	trim
	noMkStream bool
	id         ID
	auto       bool // generate the whole ID
	hasSeq     bool // the sequence number was given explicitly
}

func xadd(c *engine.Ctx) {
	var o addOptions
	first, ok := o.parse(c)
	if !ok {
		return
	}
	if remaining := len(c.Args) - first; remaining < 2 || remaining%2 == 1 {
		c.Out.Error(reply.WrongArity(c.Name))
		return
	}
	if !o.auto && o.hasSeq && o.id == (ID{}) {
		c.Out.Error(errZeroID)
		return
	}
	s, ok := find(c)
	if !ok {
		return
	}
	last := ID{}
	if s != nil {
		last = s.last
	} else if o.noMkStream {
		c.Out.Null()
		return
	}
	id, errReply := o.nextID(last, c.Now())
	if errReply != "" {
		c.Out.Error(errReply)
		return
	}
	if s == nil {
		s = create(c)
	}
	s.add(c.Cfg, id, c.Args[first:])
	writeID(c.Out, id)
	c.Changed(engine.NotifyStream, "xadd")
	if o.trim.run(s) > 0 {
		c.Notify(engine.NotifyStream, "xtrim")
	}
	c.SignalReady()
}

// parse parses the options and the ID, and returns the index of the first field. On failure it writes the error reply.
func (o *addOptions) parse(c *engine.Ctx) (first int, ok bool) {
	for i := 2; i < len(c.Args); {
		if string(c.Args[i]) == "*" {
			o.auto = true
			return i + 1, o.check(c)
		}
		next, ok := o.parseOption(c, i)
		switch {
		case !ok:
			return 0, false
		case next > i:
			i = next
		case c.ArgIs(i, "NOMKSTREAM"):
			o.noMkStream = true
			i++
		default:
			return i + 1, o.parseID(c, i) && o.check(c)
		}
	}
	return len(c.Args), o.check(c)
}

// parseID parses an ID whose sequence number may be "*". On failure it writes the error reply.
func (o *addOptions) parseID(c *engine.Ctx, i int) (ok bool) {
	text := c.Args[i]
	if n := len(text); n > 2 && n <= maxIDText && string(text[n-2:]) == "-*" {
		o.id.Ms, ok = parseUint(text[:n-2])
	} else {
		o.id, ok = ParseID(text, 0)
		o.hasSeq = true
	}
	if !ok {
		c.Out.Error(ErrID)
	}
	return ok
}

// nextID returns the ID for the new entry.
func (o *addOptions) nextID(last ID, now int64) (id ID, errReply reply.Error) {
	if last == maxID {
		return id, errExhausted
	}
	switch id = o.id; {
	case o.auto:
		if id = (ID{Ms: uint64(now)}); id.Ms <= last.Ms {
			id, _ = last.Next()
		}
	case !o.hasSeq && id.Ms == last.Ms:
		if last.Seq == maxID.Seq {
			return id, errSmallID
		}
		id.Seq = last.Seq + 1
	}
	if id.Compare(last) <= 0 {
		return id, errSmallID
	}
	return id, ""
}
