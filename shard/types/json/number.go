package json

import (
	"errors"
	"math"
	"math/big"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/jsondoc"
)

var numincrbySpec = command.Spec{
	Name:       "json.numincrby",
	Number:     760,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Adds to the JSON numbers at a path",
	Complexity: pathComplexity,
	Arity:      4,
	Flags:      command.Write | command.Module,
	ACL:        WriteCategories,
	Keys:       writeKey,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		keyArg,
		pathArg,
		{Name: "value", Type: command.ArgDouble},
	},
}

var nummultbySpec = command.Spec{
	Name:       "json.nummultby",
	Number:     761,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Multiplies the JSON numbers at a path",
	Complexity: pathComplexity,
	Arity:      4,
	Flags:      command.Write | command.Module,
	ACL:        WriteCategories,
	Keys:       writeKey,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		keyArg,
		pathArg,
		{Name: "value", Type: command.ArgDouble},
	},
}

var numpowbySpec = command.Spec{
	Name:       "json.numpowby",
	Number:     762,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Raises the JSON numbers at a path to a power",
	Complexity: pathComplexity,
	Arity:      4,
	Flags:      command.Write | command.Module,
	ACL:        WriteCategories,
	Keys:       writeKey,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		keyArg,
		pathArg,
		{Name: "value", Type: command.ArgDouble},
	},
}

const (
	errBadNumber commandError = "bad input number"
	errOverflow  commandError = "ERR numeric overflow"
	errNotFinite commandError = "ERR result is not a number"
	errNotNumber              = errNoPath + " or does not contains a number"
)

// arithmetic is a command that combines each matching number with its argument.
type arithmetic struct {
	event string
	// small, if not nil, is a fast way to the result of integers. It reports whether that fits in an int64.
	small func(a, b int64) (int64, bool)
	// integers sets z to the result and returns it. It may return nil instead if that is not a 64-bit integer.
	integers func(z, a, b *big.Int) *big.Int
	floats   func(a, b float64) float64
}

var (
	addition       = arithmetic{"json.numincrby", add, (*big.Int).Add, func(a, b float64) float64 { return a + b }}
	multiplication = arithmetic{"json.nummultby", nil, (*big.Int).Mul, func(a, b float64) float64 { return a * b }}
	exponentiation = arithmetic{"json.numpowby", nil, raise, math.Pow}
)

func add(a, b int64) (int64, bool) { return a + b, (a+b > a) == (b > 0) }

func raise(z, base, exponent *big.Int) *big.Int {
	const maxExponentBits = 32 // as in RedisJSON, even if the base is 0 or 1
	if exponent.Sign() < 0 || exponent.BitLen() > maxExponentBits || base.BitLen() > 1 && exponent.Uint64() > 64 {
		return nil
	}
	return z.Exp(base, exponent, nil)
}

// run replies with JSON text in RESP2. In RESP3 it replies with an array, even for a legacy path.
func (a *arithmetic) run(c *call) error {
	if err := c.openExisting(2); err != nil {
		return err
	}
	// An invalid argument is an error only if there is a number to apply it to.
	operand, operandErr := c.parse(c.Args[3], jsondoc.Mixed)
	if errors.Is(operandErr, errAbandoned) {
		return operandErr
	}
	u := update{event: a.event, applies: jsondoc.Value.IsNumber, legacyNoMatch: errNotNumber}
	single := c.path.Legacy && !c.Out.Resp3()
	last, err := c.apply(&u, single, func(document, result *jsondoc.Builder, v jsondoc.Value) error {
		if operandErr != nil {
			return withCode(operandErr)
		}
		start := len(result.Buf)
		err := a.compute(result, v, operand)
		document.Value(jsondoc.Root(result.Buf[start:]))
		return err
	})
	switch {
	case err != nil:
	case single:
		c.writeResult(last, (*call).writeText)
	case c.Out.Resp3():
		c.writeResults((*call).writeScalar)
	default:
		c.writeResultsAsText()
	}
	return err
}

// compute appends the result for v. As in RedisJSON, an integer above the range of int64 stays exact only in an array,
// and an element of an array with a narrow format is rounded to that format if it is in its range.
func (a *arithmetic) compute(result *jsondoc.Builder, v, operand jsondoc.Value) error {
	if !operand.IsNumber() {
		return errBadNumber
	}
	x, xIsSigned := v.Int()
	y, yIsSigned := operand.Int()
	if xIsSigned && yIsSigned && a.small != nil {
		if n, ok := a.small(x, y); ok {
			result.Int(n)
			return nil
		}
	}
	if xIsSigned && yIsSigned || v.IsElement() && v.Kind() == jsondoc.Integer && operand.Kind() == jsondoc.Integer {
		return a.computeInteger(result, v, operand)
	}
	f := a.floats(v.Float(), operand.Float())
	switch rounded := v.Format().Round(f); {
	case jsondoc.IsFinite(rounded):
		result.Float(rounded)
	case jsondoc.IsFinite(f):
		result.Float(f)
	case v.Format() >= jsondoc.Float32:
		return errOverflow
	default:
		return errNotFinite
	}
	return nil
}

func (a *arithmetic) computeInteger(result *jsondoc.Builder, v, operand jsondoc.Value) error {
	switch n := a.integers(new(big.Int), v.BigInt(), operand.BigInt()); {
	case n != nil && n.IsInt64():
		result.Int(n.Int64())
	case n != nil && n.IsUint64() && v.IsElement():
		result.Uint(n.Uint64())
	default:
		return errOverflow
	}
	return nil
}

func (c *call) writeResultsAsText() {
	p := c.beginText()
	p.Open('[')
	for match := range c.results.spans {
		v, _ := c.results.of(match)
		p.Element()
		p.Value(v)
	}
	p.Close(']')
	c.endText()
}
