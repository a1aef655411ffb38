package str

import (
	"bytes"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// condition is the IFEQ, IFNE, IFDEQ or IFDNE option of SET and DELEX. The zero value means that none was given.
type condition struct {
	comparison
	arg []byte // the value or digest to compare with
}

// comparison identifies one of the four options.
type comparison struct {
	given    bool
	byDigest bool
	negated  bool
}

// conditionArgs returns the documentation of the four options, which the command has had since the given version.
func conditionArgs(since string) []command.Arg {
	return []command.Arg{
		{Name: "ifeq-value", Type: command.ArgString, Token: "IFEQ", Since: since},
		{Name: "ifne-value", Type: command.ArgString, Token: "IFNE", Since: since},
		{Name: "ifdeq-digest", Type: command.ArgInteger, Token: "IFDEQ", Since: since},
		{Name: "ifdne-digest", Type: command.ArgInteger, Token: "IFDNE", Since: since},
	}
}

// parseComparison returns the comparison that a keyword names, or the zero value.
func parseComparison(arg []byte) comparison {
	switch {
	case engine.IsKeyword(arg, "IFEQ"):
		return comparison{given: true}
	case engine.IsKeyword(arg, "IFNE"):
		return comparison{given: true, negated: true}
	case engine.IsKeyword(arg, "IFDEQ"):
		return comparison{given: true, byDigest: true}
	case engine.IsKeyword(arg, "IFDNE"):
		return comparison{given: true, byDigest: true, negated: true}
	}
	return comparison{}
}

// parse parses the option in args[0] and the argument after it. It returns false for any other option, if the argument
// is missing, or if a different condition was already given.
func (o *condition) parse(args [][]byte) bool {
	next := parseComparison(args[0])
	if !next.given || len(args) < 2 || o.given && o.comparison != next {
		return false
	}
	*o = condition{next, args[1]}
	return true
}

const errDigestLength reply.Error = "ERR must be exactly 16 hexadecimal characters"

// test reports whether the string in record r meets the condition. A missing key differs from everything. On failure
// test writes the error reply.
func (o *condition) test(c *engine.Ctx, r data.Ref) (met, ok bool) {
	if r == 0 {
		return o.negated, true
	}
	var scratch [maxIntText]byte
	val := c.StringBytes(r, &scratch)
	if !o.byDigest {
		return bytes.Equal(val, o.arg) != o.negated, true
	}
	if len(o.arg) != digestLen {
		c.Out.Error(errDigestLength)
		return false, false
	}
	sum := digestOf(val)
	return bytes.EqualFold(sum[:], o.arg) != o.negated, true
}
