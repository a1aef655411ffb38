package str

import (
	"math"
	"strings"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// ExpireOption is the EX, PX, EXAT or PXAT option of a string command, with its argument. The zero value means that
// none was given.
type ExpireOption struct {
	unit     int64 // milliseconds per unit; 0 if the option was not given
	absolute bool
	arg      []byte
}

// ExpireArgs returns the documentation of an ExpireOption, with the given keyword as one more alternative.
func ExpireArgs(alternative string) command.Arg {
	return command.Arg{Name: "expiration", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
		{Name: "seconds", Type: command.ArgInteger, Token: "EX"},
		{Name: "milliseconds", Type: command.ArgInteger, Token: "PX"},
		{Name: "unix-time-seconds", Type: command.ArgUnixTime, Token: "EXAT"},
		{Name: "unix-time-milliseconds", Type: command.ArgUnixTime, Token: "PXAT"},
		{Name: strings.ToLower(alternative), Type: command.ArgPureToken, Token: alternative},
	}}
}

// Given reports whether the option was given.
func (o *ExpireOption) Given() bool { return o.unit != 0 }

// Parse parses the option in args[0] and the number after it. It returns false for any other option, if the number is
// missing, or if a different expiry option was already given.
func (o *ExpireOption) Parse(args [][]byte) bool {
	if len(args) < 2 {
		return false
	}
	var next ExpireOption
	switch {
	case engine.IsKeyword(args[0], "EX"):
		next = ExpireOption{1000, false, args[1]}
	case engine.IsKeyword(args[0], "PX"):
		next = ExpireOption{1, false, args[1]}
	case engine.IsKeyword(args[0], "EXAT"):
		next = ExpireOption{1000, true, args[1]}
	case engine.IsKeyword(args[0], "PXAT"):
		next = ExpireOption{1, true, args[1]}
	default:
		return false
	}
	if o.Given() && (o.unit != next.unit || o.absolute != next.absolute) {
		return false
	}
	*o = next
	return true
}

// Clock gives the time of the running call in Unix milliseconds.
type Clock interface{ Now() int64 }

// At returns the expiry in Unix milliseconds, or 0 if the option was not given. It reads the clock only if the expiry
// is relative. On failure it writes the error reply of the named command to w.
func (o *ExpireOption) At(clock Clock, name string, w *reply.Writer) (expiry int64, ok bool) {
	if !o.Given() {
		return 0, true
	}
	n, ok := num.ParseInt(o.arg)
	if !ok {
		w.Error(reply.ErrNotInteger)
		return 0, false
	}
	var now int64
	if !o.absolute {
		now = clock.Now()
	}
	if n <= 0 || n > (math.MaxInt64-now)/o.unit {
		w.Error(reply.InvalidExpire(name))
		return 0, false
	}
	return now + n*o.unit, true
}

// expiry is At for the running command.
func (o *ExpireOption) expiry(c *engine.Ctx) (expiry int64, ok bool) {
	return o.At(c, c.Name, c.Out)
}

// deleteIfPast reports whether expiry has already passed, and if so deletes the key, whose record is r or 0. No time
// has passed while the cluster follows an upstream server, because only that server decides when a key expires.
func deleteIfPast(c *engine.Ctx, r data.Ref, expiry int64) bool {
	if expiry == 0 || !c.HasPassed(expiry) || c.Cfg.HasUpstream() {
		return false
	}
	if r != 0 {
		remove(c, r)
	}
	return true
}

// expiryOf returns the expiry of record r, or 0 if r is 0.
func expiryOf(c *engine.Ctx, r data.Ref) int64 {
	if r == 0 {
		return 0
	}
	return c.KS.Expiry(r)
}

// remove deletes the key, whose record is r.
func remove(c *engine.Ctx, r data.Ref) {
	c.KS.Remove(&c.Key, r)
	c.Changed(engine.NotifyGeneric, "del")
}

// writeString replies with the string in record r, or with null if r is 0.
func writeString(c *engine.Ctx, r data.Ref) {
	if r == 0 {
		c.Out.Null()
		return
	}
	var scratch [20]byte
	c.Out.Bulk(c.StringBytes(r, &scratch))
}

// mayReturn reports whether the node has the memory to reply with the string in record r, and writes an error if it
// does not. r is 0 for a missing key.
func mayReturn(c *engine.Ctx, r data.Ref) bool { return r == 0 || c.MayReturn(len(c.KS.Arena.Val(r))) }
