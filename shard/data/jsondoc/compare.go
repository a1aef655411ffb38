package jsondoc

import (
	"bytes"
	"cmp"
)

// Compare orders two scalars. ok is false if either is a container, or if their kinds differ and they are not both
// numbers.
func Compare(a, b Value) (order int, ok bool) {
	switch kind := a.Kind(); {
	case a.IsNumber() && b.IsNumber():
		return compareNumbers(a, b), true
	case kind != b.Kind() || a.IsContainer():
		return 0, false
	case kind == String:
		return bytes.Compare(a.Text(), b.Text()), true
	case kind == Bool:
		return cmp.Compare(a.data[0], b.data[0]), true
	}
	return 0, true
}

func compareNumbers(a, b Value) int {
	x, xIsSigned := a.Int()
	y, yIsSigned := b.Int()
	switch {
	case xIsSigned && yIsSigned:
		return cmp.Compare(x, y)
	case !xIsSigned && !yIsSigned && a.Kind() == Integer && b.Kind() == Integer:
		return cmp.Compare(a.uint(), b.uint())
	}
	return cmp.Compare(a.Float(), b.Float())
}

// Equal reports whether a and b have the same content, in which 1 equals 1.0. The order of members does not matter.
func Equal(a, b Value) bool { return equal(a, b, false) }

// Identical is like Equal, but an integer never equals a float.
func Identical(a, b Value) bool { return equal(a, b, true) }

func equal(a, b Value, strict bool) bool {
	if a.Kind() != b.Kind() && (strict || a.IsContainer()) || a.Len() != b.Len() {
		return false
	}
	switch a.Kind() {
	case Array:
		for x, y := a.Children(), b.Children(); x.Next() && y.Next(); {
			if !equal(x.Value, y.Value, strict) {
				return false
			}
		}
		return true
	case Object:
		return equalObjects(a, b, strict)
	}
	order, ok := Compare(a, b)
	return ok && order == 0
}

// equalObjects compares two objects of equal length, in time proportional to the size of the smaller one.
func equalObjects(small, large Value, strict bool) bool {
	if small.Size() > large.Size() {
		small, large = large, small
	}
	m := membersOf(small)
	for c := large.Children(); c.Next(); {
		if len(c.Name) > small.Size() {
			return false
		}
		if i := m.find(c.Name); i < 0 || !equal(m.list[i].value, c.Value, strict) {
			return false
		}
	}
	return true
}
