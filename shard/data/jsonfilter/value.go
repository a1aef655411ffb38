package jsonfilter

import (
	"bytes"
	"errors"
	"math"
	"strconv"

	"github.com/troupedb/troupe/shard/data/num"
)

type kind uint8

const (
	absent kind = iota // the value of a selector whose member has not been found
	null
	number
	text
	list
)

// value is an operand or a result.
type value struct {
	kind     kind
	number   float64
	text     []byte
	elements []value // A list within a list has no elements, because no operator looks at them.
}

func boolean(b bool) value {
	if b {
		return value{kind: number, number: 1}
	}
	return value{kind: number}
}

// maxNumberBytes is the length of the longest text that counts as a number.
const maxNumberBytes = 255

// parseNumber is like num.ParseFloat, but a number that is out of range becomes infinite or 0.
func parseNumber(b []byte) (n float64, ok bool) {
	if len(b) > maxNumberBytes {
		return 0, false
	}
	if n, ok = num.ParseFloat(b); ok {
		return n, true
	}
	n, err := strconv.ParseFloat(string(b), 64)
	return n, errors.Is(err, strconv.ErrRange)
}

func (v *value) toNumber() float64 {
	if v.kind != text {
		return v.number
	}
	if len(v.text) > maxNumberBytes {
		return 0
	}
	if n, ok := num.ParseFloat(bytes.TrimLeft(v.text, spaces)); ok {
		return n
	}
	return 0
}

func (v *value) isTrue() bool { return v.number != 0 || len(v.text) > 0 || v.kind == list }

func equal(a, b *value) bool {
	switch {
	case a.kind == text && b.kind == text:
		return bytes.Equal(a.text, b.text)
	case a.kind == null || b.kind == null:
		return a.kind == b.kind
	}
	return a.toNumber() == b.toNumber()
}

func (v *value) contains(wanted *value) bool {
	if v.kind == text {
		return wanted.kind == text && bytes.Contains(v.text, wanted.text)
	}
	for i := range v.elements {
		if equal(wanted, &v.elements[i]) {
			return true
		}
	}
	return false
}

// operator describes an operator of the language.
type operator struct {
	precedence int
	apply      func(a, b *value) value // The prefix operator receives its operand twice.
}

func arithmetic(precedence int, f func(a, b float64) float64) *operator {
	return &operator{precedence: precedence, apply: func(a, b *value) value {
		return value{kind: number, number: f(a.toNumber(), b.toNumber())}
	}}
}

func predicate(precedence int, f func(a, b *value) bool) *operator {
	return &operator{precedence: precedence, apply: func(a, b *value) value { return boolean(f(a, b)) }}
}

// The precedences, from the loosest to the tightest.
const (
	disjunction = iota + 1
	conjunction
	comparison
	sum
	product
	power
	negation
)

var (
	or    = predicate(disjunction, func(a, b *value) bool { return a.isTrue() || b.isTrue() })
	and   = predicate(conjunction, func(a, b *value) bool { return a.isTrue() && b.isTrue() })
	not   = predicate(negation, func(a, _ *value) bool { return !a.isTrue() })
	raise = arithmetic(power, math.Pow)
	// parenthesis stands for an opening parenthesis among the operators that wait for their right operand.
	parenthesis = &operator{}
)

// operators lists the spellings of the operators. A spelling precedes its own prefixes.
var operators = []struct {
	spelling string
	*operator
}{
	{"or", or}, {"||", or}, {"and", and}, {"&&", and},
	{"==", predicate(comparison, equal)},
	{"!=", predicate(comparison, func(a, b *value) bool { return !equal(a, b) })},
	{"<=", predicate(comparison, func(a, b *value) bool { return a.toNumber() <= b.toNumber() })},
	{">=", predicate(comparison, func(a, b *value) bool { return a.toNumber() >= b.toNumber() })},
	{"<", predicate(comparison, func(a, b *value) bool { return a.toNumber() < b.toNumber() })},
	{">", predicate(comparison, func(a, b *value) bool { return a.toNumber() > b.toNumber() })},
	{"in", predicate(comparison, func(a, b *value) bool { return b.contains(a) })},
	{"+", arithmetic(sum, func(a, b float64) float64 { return a + b })},
	{"-", arithmetic(sum, func(a, b float64) float64 { return a - b })},
	{"**", raise},
	{"*", arithmetic(product, func(a, b float64) float64 { return a * b })},
	{"/", arithmetic(product, func(a, b float64) float64 { return a / b })},
	{"%", arithmetic(product, math.Mod)},
	{"not", not}, {"!", not},
}
