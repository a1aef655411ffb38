package expr

import (
	"math"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/option"
)

// An operator with a higher precedence binds more tightly.
type precedence int

const (
	disjunction precedence = iota
	conjunction
	negation
	comparison
	sum
	product
	power
)

type operator struct {
	precedence precedence
	function
}

var operators = map[string]*operator{
	"||": {disjunction, function{form: or}},
	"&&": {conjunction, function{form: and}},
	"==": {comparison, equality(true)},
	"!=": {comparison, equality(false)},
	"<":  {comparison, ordering(func(order int) bool { return order < 0 })},
	"<=": {comparison, ordering(func(order int) bool { return order <= 0 })},
	">":  {comparison, ordering(func(order int) bool { return order > 0 })},
	">=": {comparison, ordering(func(order int) bool { return order >= 0 })},
	"+":  {sum, arithmetic(func(x, y float64) float64 { return x + y })},
	"-":  {sum, arithmetic(func(x, y float64) float64 { return x - y })},
	"*":  {product, arithmetic(func(x, y float64) float64 { return x * y })},
	"/":  {product, arithmetic(func(x, y float64) float64 { return x / y })},
	"%":  {product, arithmetic(math.Mod)},
	"^":  {power, arithmetic(math.Pow)},
}

var not = function{apply: func(args []Value) (Value, error) { return boolean(!args[0].IsTrue()), nil }}

const errNotNumeric reply.Error = "Could not convert value to a number"

func arithmetic(f func(x, y float64) float64) function {
	return function{apply: func(args []Value) (Value, error) {
		x, xOK := args[0].Float()
		y, yOK := args[1].Float()
		if !xOK || !yOK {
			return Value{}, errNotNumeric
		}
		return Number(f(x, y)), nil
	}}
}

func equality(want bool) function {
	return function{apply: func(args []Value) (Value, error) {
		order, ok := compareLoosely(args[0], args[1])
		return boolean((ok && order == 0) == want), nil
	}}
}

func ordering(holds func(order int) bool) function {
	return function{apply: func(args []Value) (Value, error) {
		order, ok := compareLoosely(args[0], args[1])
		if !ok {
			return Value{}, option.Errorf("Error converting string '%s' to number", args[0].text+args[1].text)
		}
		return boolean(holds(order)), nil
	}}
}

// compareLoosely is like Compare, but converts a value that is compared with a number. It reports whether it could.
func compareLoosely(a, b Value) (order int, ok bool) {
	if min(a.kind, b.kind) != KindNumber {
		return Compare(a, b), true
	}
	x, xOK := a.Float()
	y, yOK := b.Float()
	switch {
	case x < y:
		order = -1
	case x > y:
		order = 1
	}
	return order, xOK && yOK // As in RediSearch, NaN equals every number.
}
