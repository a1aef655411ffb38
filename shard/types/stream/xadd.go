package stream

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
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
	Flags:      command.Write | command.DenyOOM | command.Fast | command.Nondeterministic | command.Enqueues,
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
		policyArg,
		{Name: "idmp", Type: command.ArgOneOf, Since: "8.6.0", Optional: true, Args: []command.Arg{
			{Name: "pid", Type: command.ArgString, Token: "IDMPAUTO"},
			{Name: "idmp", Type: command.ArgBlock, Token: "IDMP", Args: []command.Arg{
				{Name: "pid", Type: command.ArgString},
				{Name: "iid", Type: command.ArgString},
			}},
		}},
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
		{Name: "id-selector", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "auto-id", Type: command.ArgPureToken, Token: "*"},
			{Name: "id", Type: command.ArgString},
		}},
		{Name: "data", Type: command.ArgBlock, Multiple: true, Args: []command.Arg{
			{Name: "field", Type: command.ArgString},
			{Name: "value", Type: command.ArgString},
		}},
	},
	History: []command.Change{
		{Since: "6.2.0", Description: "Adds the `NOMKSTREAM`, `MINID` and `LIMIT` options."},
		{Since: "7.0.0", Description: "Accepts an ID of the form `<ms>-*`."},
		{Since: "8.2.0", Description: "Adds the `KEEPREF`, `DELREF` and `ACKED` options."},
	},
}

const (
	errZeroID    reply.Error = "ERR The ID specified in XADD must be greater than 0-0"
	errSmallID   reply.Error = "ERR The ID specified in XADD is equal or smaller than the target stream top item"
	errExhausted reply.Error = "ERR The stream has exhausted the last possible ID, unable to add more items"

	errTwoProducers reply.Error = "ERR syntax error, IDMP/IDMPAUTO specified multiple times"
	errExplicitID   reply.Error = "ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs"
	errEmptyIID     reply.Error = "ERR syntax error, IDMP requires a non-empty idempotent ID"
)

// addOptions holds the arguments of XADD between the key and the first field.
type addOptions struct {
	trim
	noMkStream bool
	id         ID
	auto       bool   // generate the whole ID
	hasSeq     bool   // the sequence number was given explicitly
	producer   []byte // nil without IDMP and IDMPAUTO
	iid        []byte // the idempotent ID; IDMPAUTO derives it from the fields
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
	if !ok || o.trim.exceedsBudget(c, s) {
		return
	}
	if o.producer != nil && o.iid == nil {
		o.iid = contentID(c.Args[first:])
	}
	last := ID{}
	if s != nil {
		if o.producer != nil && o.auto && s.replyIfDuplicate(c, o.producer, o.iid) {
			return
		}
		last = s.last
	} else if o.noMkStream {
		c.Out.Null()
		return
	}
	id, errReply := o.nextID(last, c.StreamTime())
	if errReply != "" {
		c.Out.Error(errReply)
		return
	}
	if s == nil {
		s = create(c)
	}
	s.add(c.Cfg, id, c.Args[first:])
	s.sweepProducers(c)
	if o.producer != nil {
		s.recordIID(c, o.producer, o.iid, id)
	}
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
		case i+1 < len(c.Args) && c.ArgIs(i, "IDMPAUTO"), i+2 < len(c.Args) && c.ArgIs(i, "IDMP"):
			if i, ok = o.parseProducer(c, i); !ok {
				return 0, false
			}
		default:
			return i + 1, o.parseID(c, i) && o.check(c)
		}
	}
	return len(c.Args), o.check(c)
}

// parseProducer parses the IDMP or IDMPAUTO option at argument i and returns the index of the next argument. On failure
// it writes the error reply.
func (o *addOptions) parseProducer(c *engine.Ctx, i int) (next int, ok bool) {
	option, isAuto := "IDMP", c.ArgIs(i, "IDMPAUTO")
	if isAuto {
		option = "IDMPAUTO"
	}
	switch {
	case o.producer != nil:
		c.Out.Error(errTwoProducers)
	case len(c.Args[i+1]) == 0:
		c.Out.Error(reply.Error("ERR syntax error, " + option + " requires a non-empty producer ID"))
	case len(c.Args[i+1]) > MaxName:
		c.Out.Error(errLongProducer)
	case isAuto:
		o.producer = c.Args[i+1]
		return i + 2, true
	case len(c.Args[i+2]) == 0:
		c.Out.Error(errEmptyIID)
	default:
		o.producer, o.iid = c.Args[i+1], c.Args[i+2]
		return i + 3, true
	}
	return i, false
}

// parseID parses an ID whose sequence number may be "*". On failure it writes the error reply.
func (o *addOptions) parseID(c *engine.Ctx, i int) (ok bool) {
	text := c.Args[i]
	if n := len(text); n > 2 && n <= maxIDText && string(text[n-2:]) == "-*" {
		o.id.Ms, ok = num.ParseUint(text[:n-2])
	} else {
		o.id, ok = ParseID(text, 0)
		o.hasSeq = true
	}
	if !ok {
		c.Out.Error(ErrID)
	} else if o.producer != nil && !c.Cfg.HasUpstream() { // an upstream server sends the ID that it has generated
		c.Out.Error(errExplicitID)
		return false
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
