package expr

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/search/scalar"
)

// Kind is the type of a Value.
type Kind uint8

// These are the kinds, in the order in which Compare sorts them.
const (
	KindMissing Kind = iota // a property that a row does not have
	KindNull
	KindNumber
	KindText
	KindList
)

// Value is the immutable value of a property or an expression. The zero Value is missing.
type Value struct {
	kind   Kind
	number float64
	text   string
	list   *list
}

// list holds the elements of a list, or the matches of any other value.
type list struct {
	matches  string
	elements []Value
	bytes    int // the sum of their sizes
}

// ValueBytes is the size of a Value without its text or its elements.
const ValueBytes = 40

// Null returns the null value.
func Null() Value { return Value{kind: KindNull} }

// Number returns x as a Value.
func Number(x float64) Value { return Value{kind: KindNumber, number: x} }

// Text returns s as a Value.
func Text(s string) Value { return Value{kind: KindText, text: s} }

// List returns a Value that owns the elements.
func List(elements []Value) Value {
	return Value{kind: KindList, list: &list{elements: elements, bytes: SizeOf(elements)}}
}

// WithMatches attaches all matches of the JSONPath whose first match is v, unless they are "". Only replies use them. v
// must not be a list.
func (v Value) WithMatches(matches string) Value {
	if matches != "" {
		v.list = &list{matches: matches, bytes: len(matches)}
	}
	return v
}

// Matches returns what WithMatches has attached, or "".
func (v Value) Matches() string {
	if v.list == nil {
		return ""
	}
	return v.list.matches
}

func integer(n int) Value { return Number(float64(n)) }

func boolean(b bool) Value {
	if b {
		return Number(1)
	}
	return Number(0)
}

// Kind returns the type of v.
func (v Value) Kind() Kind { return v.kind }

// HasContent reports whether v is neither missing nor null.
func (v Value) HasContent() bool { return v.kind > KindNull }

// Elements returns the elements of a list, which the caller must not change. It returns nil for another kind.
func (v Value) Elements() []Value {
	if v.kind != KindList {
		return nil
	}
	return v.list.elements
}

// Size estimates the bytes that a clone of v occupies. It takes constant time.
func (v Value) Size() int {
	if v.list != nil {
		return 2*ValueBytes + len(v.text) + v.list.bytes
	}
	return ValueBytes + len(v.text)
}

// SizeOf returns the sum of the sizes of the values.
func SizeOf(values []Value) (bytes int) {
	for i := range values {
		bytes += values[i].Size()
	}
	return bytes
}

// Clone returns a copy that does not keep a longer string alive, of which v may be a part.
func (v Value) Clone() Value {
	if v.kind == KindList {
		return List(CloneAll(v.list.elements))
	}
	v.text = strings.Clone(v.text)
	return v.WithMatches(strings.Clone(v.Matches()))
}

// CloneAll returns a clone of each value.
func CloneAll(values []Value) []Value {
	clones := make([]Value, len(values))
	for i, v := range values {
		clones[i] = v.Clone()
	}
	return clones
}

// Float returns the number that v is or spells.
func (v Value) Float() (x float64, ok bool) {
	if v.kind != KindText {
		return v.number, v.kind == KindNumber
	}
	return num.ParseFloat([]byte(strings.TrimLeft(v.text, spaces)))
}

// String returns a text or a number as a reply shows it, and "" for another kind.
func (v Value) String() string {
	if v.kind == KindNumber {
		return string(scalar.AppendNumber(make([]byte, 0, 32), v.number))
	}
	return v.text
}

// IsTrue reports whether v is a number other than 0, or a text or list that is not empty.
func (v Value) IsTrue() bool { return v.number != 0 || v.text != "" || len(v.Elements()) > 0 }

// Compare orders all values, first by kind. Unlike the comparison operators it converts nothing, because a sort needs
// an order that is transitive.
func Compare(a, b Value) int {
	switch {
	case a.kind != b.kind:
		return cmp.Compare(a.kind, b.kind)
	case a.kind == KindNumber:
		return cmp.Compare(a.number, b.number)
	case a.kind == KindList:
		return slices.CompareFunc(a.list.elements, b.list.elements, Compare)
	}
	return strings.Compare(a.text, b.text)
}

// canonical maps all numbers that Compare finds equal to the same bits.
func canonical(x float64) float64 {
	switch {
	case x == 0:
		return 0
	case math.IsNaN(x):
		return math.NaN()
	}
	return x
}
