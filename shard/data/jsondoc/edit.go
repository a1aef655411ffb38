package jsondoc

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strconv"
)

// ErrTooLarge means that a document, or the text of one, would exceed its limit.
var ErrTooLarge = errors.New("the JSON document is too large")

// Change appends exactly one value to b, which replaces v. i is the index of v among the targets of Editor.Apply.
type Change func(b *Builder, i int, v Value) error

// Editor builds a changed copy of a document in Buf. The original is never changed, so an edit that fails has no
// effect. An Editor can be reused.
type Editor struct {
	Builder
	// Limit is the greatest size of the result in bytes. It also limits what nested or repeated targets copy again.
	Limit int

	pending  []target // sorted by offset
	all      []target // the memory of pending
	change   Change   // nil while deleting
	recopied int
}

type target struct{ offset, index uint32 }

// Apply replaces each of the targets, which are values within root. A target is changed after those that it contains,
// and once for each time that it is listed. Apply returns the first error of change, or ErrTooLarge.
func (e *Editor) Apply(root Value, targets []Value, change Change) error {
	e.Buf, e.all, e.change, e.recopied = e.Buf[:0], e.all[:0], change, 0
	for i, v := range targets {
		e.all = append(e.all, target{v.offset, uint32(i)})
	}
	slices.SortFunc(e.all, func(a, b target) int {
		return cmp.Or(cmp.Compare(a.offset, b.offset), cmp.Compare(a.index, b.index))
	})
	e.pending = e.all
	err := e.rewrite(root)
	e.change = nil
	return err
}

// Delete removes the targets from their containers. They must be a result of Outermost that does not include root.
func (e *Editor) Delete(root Value, targets []Value) error { return e.Apply(root, targets, nil) }

// Trim releases each of the Editor's buffers that has more than maxBytes.
func (e *Editor) Trim(maxBytes int) {
	const targetBytes = 8
	if cap(e.Buf) > maxBytes {
		e.Buf = nil
	}
	if cap(e.all)*targetBytes > maxBytes {
		e.all, e.pending = nil, nil
	}
}

// Outermost sorts values from one document by position, and removes those that are repeated or are within another.
func Outermost(values []Value) []Value {
	slices.SortFunc(values, func(a, b Value) int { return cmp.Compare(a.offset, b.offset) })
	kept := values[:0]
	for _, v := range values {
		if len(kept) == 0 || !kept[len(kept)-1].Contains(v) {
			kept = append(kept, v)
		}
	}
	return kept
}

// hasTargetIn reports whether the next target is v or is within v.
func (e *Editor) hasTargetIn(v Value) bool {
	return len(e.pending) > 0 && v.Contains(Value{offset: e.pending[0].offset})
}

// takeTargets removes the targets that are v itself from those that are pending, and returns them.
func (e *Editor) takeTargets(v Value) (own []target) {
	n := 0
	for n < len(e.pending) && e.pending[n].offset == v.offset {
		n++
	}
	own, e.pending = e.pending[:n], e.pending[n:]
	return own
}

// rewrite appends v with its changes.
func (e *Editor) rewrite(v Value) error {
	own, start := e.takeTargets(v), len(e.Buf)
	if e.hasTargetIn(v) {
		if err := e.rewriteChildren(v); err != nil {
			return err
		}
	} else if len(own) == 0 {
		e.Value(v)
	}
	for _, t := range own {
		if len(e.Buf) > start { // The change applies to the result of the earlier ones.
			v.data, v.format = e.take(start).data, Mixed
			e.recopied += v.Size()
		}
		if err := e.change(&e.Builder, int(t.index), v); err != nil {
			return err
		}
		if e.recopied > e.Limit {
			return ErrTooLarge
		}
	}
	if len(e.Buf) > e.Limit {
		return ErrTooLarge
	}
	return nil
}

func (e *Editor) rewriteChildren(v Value) error {
	start, count, c := e.Begin(), v.Len(), v.Children()
	var deletedNames [][]byte
	for (e.hasTargetIn(v) || v.Format() != Mixed) && c.Next() {
		isDeleted := e.change == nil && len(e.takeTargets(c.Value)) > 0
		if c.isObject {
			e.String(c.Name)
		}
		switch {
		case isDeleted && c.isObject:
			deletedNames = append(deletedNames, c.Name)
			e.Null()
		case isDeleted:
			count--
		default:
			if err := e.rewrite(c.Value); err != nil {
				return err
			}
		}
	}
	e.Buf = append(e.Buf, c.rest...)
	if c.isObject {
		e.EndObject(start, count)
		e.removeMembers(start, deletedNames)
	} else {
		e.EndArray(start, count, v.Format())
	}
	return nil
}

// removeMembers removes the named members from the object that begins at start and ends Buf.
func (e *Editor) removeMembers(start int, names [][]byte) {
	if len(names) == 0 {
		return
	}
	m := membersOf(e.take(start))
	slices.SortFunc(names, compareNames)
	for _, name := range names {
		m.remove(name)
	}
	e.object(m)
}

// compareNames is the order in which RedisJSON changes the members of an object. Names that are numbers come last, and
// in descending order, like the indexes of an array.
func compareNames(a, b []byte) int {
	x, xErr := strconv.ParseUint(string(a), 10, 64)
	y, yErr := strconv.ParseUint(string(b), 10, 64)
	switch {
	case xErr == nil && yErr == nil:
		return cmp.Compare(y, x)
	case xErr == nil:
		return 1
	case yErr == nil:
		return -1
	}
	return bytes.Compare(a, b)
}

// ChangedLast returns the index of the target that RedisJSON would change last in a command that shifts the elements of
// arrays. targets are values within root, and must not be empty.
func ChangedLast(root Value, targets []Value) int {
	if len(targets) == 1 {
		return 0
	}
	last := lastOf(root, Outermost(slices.Clone(targets)))
	i := len(targets) - 1
	for targets[i].offset != last.offset {
		i--
	}
	return i
}

// lastOf is like ChangedLast for targets that are a result of Outermost.
func lastOf(v Value, targets []Value) Value {
	if len(targets) == 1 {
		return targets[0]
	}
	var last Cursor
	var within []Value
	for c := v.Children(); len(targets) > 0 && c.Next(); {
		n := 0
		for n < len(targets) && c.Value.Contains(targets[n]) {
			n++
		}
		if n > 0 && (within == nil || c.isObject && compareNames(c.Name, last.Name) > 0) {
			last, within = c, targets[:n]
		}
		targets = targets[n:]
	}
	return lastOf(last.Value, within)
}
