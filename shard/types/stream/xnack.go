package stream

import (
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var xnackSpec = command.Spec{
	Name:       "xnack",
	Number:     648,
	Group:      command.GroupStream,
	Since:      "8.8.0",
	Summary:    "Releases pending entries, so that other consumers can claim them at once",
	Complexity: "O(log(N)) per ID, where N is the number of pending entries",
	Arity:      -7,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatStream,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "group", Type: command.ArgString},
		{Name: "mode", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "silent", Type: command.ArgPureToken, Token: "SILENT"},
			{Name: "fail", Type: command.ArgPureToken, Token: "FAIL"},
			{Name: "fatal", Type: command.ArgPureToken, Token: "FATAL"},
		}},
		idsArg,
		{Name: "count", Type: command.ArgInteger, Token: "RETRYCOUNT", Optional: true},
		{Name: "force", Type: command.ArgPureToken, Token: "FORCE", Optional: true},
	},
}

const (
	errNackMode       reply.Error = "ERR mode must be SILENT, FAIL, or FATAL"
	errNackIDCount    reply.Error = "ERR numids must be a positive integer"
	errNackMissingIDs reply.Error = "ERR number of IDs doesn't match numids"
	errNackNoIDs      reply.Error = "ERR syntax error, expected IDS keyword"
	errNackRetryCount reply.Error = "ERR Invalid RETRYCOUNT value, must be >= 0"
)

// release holds the arguments of XNACK.
type release struct {
	ids    [][]byte
	count  int64 // the delivery count to set, or the constant unknown
	silent bool  // the last delivery is not counted
	force  bool  // entries that are not pending become pending
}

func xnack(c *engine.Ctx) {
	s, g, ok := findWithGroup(c, 2)
	if !ok {
		return
	}
	if g == nil {
		c.Out.Error(errNoGroup(c.Args[1], c.Args[2]))
		return
	}
	var r release
	if !r.parse(c) {
		return
	}
	ids, ok := parseIDs(c, r.ids)
	if !ok {
		return
	}
	released := int64(0)
	for _, id := range ids {
		if r.apply(s, g, id) {
			released++
		}
	}
	if released > 0 {
		c.SignalReady()
	}
	c.CountChanges(released)
	c.Out.Int(released)
}

// apply releases an entry and reports whether it was pending or has become pending.
func (r *release) apply(s *Stream, g *group, id ID) bool {
	d := delivery{consumerNum: noConsumer}
	if old := g.pending.get(id); old != nil {
		d.count = old.count
	} else if _, exists := s.entries.get(id); !exists || !r.force {
		return false
	}
	if r.count != unknown {
		d.count = r.count
	} else if r.silent {
		d.count = max(d.count-1, 0)
	}
	s.deliver(g, id, d)
	return true
}

// parse parses the mode and the options. On failure it writes the error reply.
func (r *release) parse(c *engine.Ctx) (ok bool) {
	switch r.count, r.silent = unknown, c.ArgIs(3, "SILENT"); {
	case c.ArgIs(3, "FATAL"):
		r.count = math.MaxInt64
	case !r.silent && !c.ArgIs(3, "FAIL"):
		c.Out.Error(errNackMode)
		return false
	}
	for i := 4; i < len(c.Args); i++ {
		if i, ok = r.parseOption(c, i); !ok {
			return false
		}
	}
	if r.ids == nil {
		c.Out.Error(errNackNoIDs)
	}
	return r.ids != nil
}

// parseOption parses the option at argument i and returns the index of its last argument.
func (r *release) parseOption(c *engine.Ctx, i int) (last int, ok bool) {
	switch hasValue := i+1 < len(c.Args); {
	case c.ArgIs(i, "FORCE"):
		r.force = true
		return i, true
	case hasValue && c.ArgIs(i, "IDS"):
		if n, _ := num.ParseInt(c.Args[i+1]); n > math.MaxInt32 { // XDELEX and XACKDEL have no such limit.
			c.Out.Error(errNackIDCount)
			return i, false
		}
		r.ids = parseIDList(c, c.Args[i+1:], errNackIDCount, errNackMissingIDs)
		return i + 1 + len(r.ids), r.ids != nil
	case hasValue && c.ArgIs(i, "RETRYCOUNT"):
		if r.count, ok = c.Int(i + 1); ok && r.count < 0 {
			c.Out.Error(errNackRetryCount)
			return i, false
		}
		return i + 1, ok
	}
	c.Out.Error("ERR Unrecognized XNACK option '" + reply.Error(reply.Text(c.Args[i])) + "'")
	return i, false
}
