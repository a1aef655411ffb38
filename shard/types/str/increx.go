package str

import (
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

var increxSpec = command.Spec{
	Name:       "increx",
	Number:     643,
	Group:      command.GroupString,
	Since:      "8.8.0",
	Summary:    "Adds to the number stored at a key within optional bounds, and updates its time to live",
	Complexity: "O(1)",
	Arity:      -2,
	Flags:      command.Write | command.DenyOOM | command.Fast,
	ACL:        command.CatString,
	Keys:       command.Key1(command.RW | command.Access | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "increment", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
			{Name: "float", Type: command.ArgDouble, Token: "BYFLOAT"},
			{Name: "integer", Type: command.ArgInteger, Token: "BYINT"},
		}},
		{Name: "saturate", Type: command.ArgPureToken, Token: "SATURATE", Optional: true},
		{Name: "lowerbound", Type: command.ArgString, Token: "LBOUND", Optional: true},
		{Name: "upperbound", Type: command.ArgString, Token: "UBOUND", Optional: true},
		ExpireArgs("PERSIST"),
		{Name: "enx", Type: command.ArgPureToken, Token: "ENX", Optional: true},
	},
}

const (
	errIncrementInt    reply.Error = "ERR Increment is not an integer or out of range"
	errIncrementFloat  reply.Error = "ERR Increment is not a valid float"
	errIncrementInf    reply.Error = "ERR BYFLOAT increment cannot be Infinity"
	errBounds          reply.Error = "ERR LBOUND can't be greater than UBOUND"
	errENX             reply.Error = "ERR ENX flag requires an expiration"
	errValueInf        reply.Error = "ERR value cannot be Infinity"
	errAppliedOverflow reply.Error = "ERR applied increment would overflow"
	errAppliedInf      reply.Error = "ERR applied increment would be Infinity"
)

// increxOptions holds the options of INCREX.
type increxOptions struct {
	hasIncrement, isFloat bool
	byInt                 int64
	byFloat               num.LongDouble
	// lower and upper are the positions of the bounds among the arguments, or 0. They are parsed last, because their
	// type depends on the increment.
	lower, upper int
	saturate     bool // a result outside the bounds is replaced with the nearest bound instead of being refused
	expire       ExpireOption
	persist      bool
	enx          bool // the expiry is set only if the key has none
}

// increx replies with the key's new value and the increment that was applied. If the result is refused, the increment
// is 0 and nothing changes.
func increx(c *engine.Ctx) {
	o := increxOptions{byInt: 1}
	for i := 2; i < len(c.Args); {
		n, errReply := o.parseOption(c, i)
		if errReply != "" {
			c.Out.Error(errReply)
			return
		}
		i += n
	}
	if o.isFloat {
		o.addFloat(c)
	} else {
		o.addInt(c)
	}
}

// parseOption parses the option at argument i and returns the number of arguments that it consumed.
func (o *increxOptions) parseOption(c *engine.Ctx, i int) (consumed int, errReply reply.Error) {
	switch hasValue := i+1 < len(c.Args); {
	case hasValue && !o.hasIncrement && (c.ArgIs(i, "BYINT") || c.ArgIs(i, "BYFLOAT")):
		o.hasIncrement, o.isFloat = true, c.ArgIs(i, "BYFLOAT")
		return 2, o.parseIncrement(c.Args[i+1])
	case hasValue && o.lower == 0 && c.ArgIs(i, "LBOUND"):
		o.lower = i + 1
		return 2, ""
	case hasValue && o.upper == 0 && c.ArgIs(i, "UBOUND"):
		o.upper = i + 1
		return 2, ""
	case !o.expire.Given() && !o.persist && o.expire.Parse(c.Args[i:]):
		return 2, ""
	case !o.expire.Given() && !o.persist && !o.enx && c.ArgIs(i, "PERSIST"):
		o.persist = true
	case !o.persist && !o.enx && c.ArgIs(i, "ENX"):
		o.enx = true
	case !o.saturate && c.ArgIs(i, "SATURATE"):
		o.saturate = true
	default:
		return 0, reply.ErrSyntax
	}
	return 1, ""
}

func (o *increxOptions) parseIncrement(text []byte) reply.Error {
	var ok bool
	if !o.isFloat {
		if o.byInt, ok = num.ParseInt(text); !ok {
			return errIncrementInt
		}
		return ""
	}
	if o.byFloat, ok = num.ParseLongDouble(text); !ok {
		return errIncrementFloat
	}
	if o.byFloat.IsInf() {
		return errIncrementInf
	}
	return ""
}

// parseBound parses argument i into bound, unless i is 0. On failure it writes an error reply that starts with the
// option's name and ends with problem.
func parseBound[T any](c *engine.Ctx, i int, bound *T, parse func([]byte) (T, bool), problem reply.Error) (ok bool) {
	if i == 0 {
		return true
	}
	if *bound, ok = parse(c.Args[i]); ok {
		return true
	}
	if c.ArgIs(i-1, "LBOUND") {
		c.Out.Error("ERR LBOUND " + problem)
	} else {
		c.Out.Error("ERR UBOUND " + problem)
	}
	return false
}

// prepare makes the checks that follow the parsing of the bounds. It returns the key's record, or 0, and the expiry to
// set, or 0. On failure it writes the error reply.
func (o *increxOptions) prepare(c *engine.Ctx, boundsCross bool) (r data.Ref, expiry int64, ok bool) {
	switch {
	case boundsCross:
		c.Out.Error(errBounds)
	case o.enx && !o.expire.Given():
		c.Out.Error(errENX)
	default:
		if expiry, ok = o.expire.expiry(c); ok {
			r, ok = c.FindString()
		}
	}
	if ok && o.enx && expiryOf(c, r) != 0 {
		expiry = 0
	}
	return r, expiry, ok
}

// store calls put with the expiry that the key will have, and publishes the events. expiry is the result of prepare.
func (o *increxOptions) store(c *engine.Ctx, r data.Ref, expiry int64, event string, put func(expiry int64)) {
	if deleteIfPast(c, r, expiry) {
		c.KS.CountExpiredWrite()
		return
	}
	old := expiryOf(c, r)
	if expiry != 0 || o.persist {
		put(expiry)
	} else {
		put(old)
	}
	c.Changed(engine.NotifyString, event)
	if expiry != 0 {
		c.Notify(engine.NotifyGeneric, "expire")
	} else if o.persist && old != 0 {
		c.Notify(engine.NotifyGeneric, "persist")
	}
}

func (o *increxOptions) addInt(c *engine.Ctx) {
	const problem = "is not an integer or out of range"
	lower, upper := int64(math.MinInt64), int64(math.MaxInt64)
	if !parseBound(c, o.lower, &lower, num.ParseInt, problem) ||
		!parseBound(c, o.upper, &upper, num.ParseInt, problem) {
		return
	}
	r, expiry, ok := o.prepare(c, lower > upper)
	if !ok {
		return
	}
	old := int64(0)
	if r != 0 {
		if old, ok = c.IntOf(r); !ok {
			c.Out.Error(reply.ErrNotInteger)
			return
		}
	}
	sum, overflowed := saturatingAdd(old, o.byInt)
	result := min(max(sum, lower), upper)
	switch applied := result - old; {
	case (overflowed || result != sum) && !o.saturate:
		result = old
	case applied < 0 != (result < old):
		c.Out.Error(errAppliedOverflow)
		return
	default:
		o.store(c, r, expiry, "incrby", func(expiry int64) { putInt(c, r, result, expiry) })
	}
	c.Out.Array(2)
	c.Out.Int(result)
	c.Out.Int(result - old)
}

// saturatingAdd returns a+b, or the nearest int64 if the sum overflows.
func saturatingAdd(a, b int64) (sum int64, overflowed bool) {
	switch sum = a + b; {
	case b > 0 && sum < a:
		return math.MaxInt64, true
	case b < 0 && sum > a:
		return math.MinInt64, true
	}
	return sum, false
}

func (o *increxOptions) addFloat(c *engine.Ctx) {
	const problem = "is not a valid float"
	lower, upper := num.MaxLongDouble().Neg(), num.MaxLongDouble()
	if !parseBound(c, o.lower, &lower, num.ParseLongDouble, problem) ||
		!parseBound(c, o.upper, &upper, num.ParseLongDouble, problem) {
		return
	}
	r, expiry, ok := o.prepare(c, upper.Less(lower))
	if !ok {
		return
	}
	old, ok := finiteValue(c, r)
	if !ok {
		return
	}
	sum := old.Add(o.byFloat)
	result := sum
	if sum.Less(lower) {
		result = lower
	} else if upper.Less(sum) {
		result = upper
	}
	refused := (sum.IsInf() || result != sum) && !o.saturate
	if refused {
		result = old
	}
	applied := result.Add(old.Neg())
	if applied.IsInf() {
		c.Out.Error(errAppliedInf)
		return
	}
	var buf [64]byte // enough for most results
	text := result.Append(buf[:0])
	if !refused {
		o.store(c, r, expiry, "incrbyfloat", func(expiry int64) {
			copy(c.KS.PutString(&c.Key, r, keyspace.Raw, len(text), expiry), text)
		})
	}
	c.Out.Array(2)
	c.Out.DoubleText(text)
	c.Out.DoubleText(applied.Append(buf[:0]))
}

// finiteValue returns the number in record r, or 0 if r is 0. On failure it writes the error reply.
func finiteValue(c *engine.Ctx, r data.Ref) (v num.LongDouble, ok bool) {
	if r == 0 {
		return v, true
	}
	var scratch [maxIntText]byte
	switch v, ok = num.ParseLongDouble(c.StringBytes(r, &scratch)); {
	case !ok:
		c.Out.Error(reply.ErrNotFloat)
	case v.IsInf():
		c.Out.Error(errValueInf)
		return v, false
	}
	return v, ok
}
