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

// ErrTooRepetitive means that the targets of an edit repeat or contain each other too often.
var ErrTooRepetitive = errors.New("the edit changes the same values too often")

// Change appends exactly one value to b, which replaces v. i is the index of v among the targets of Editor.Apply.
type Change func(b *Builder, i int, v Value) error

// Editor builds a changed copy of a document in Buf. The original is never changed, so an edit that fails has no
// effect. If the document is paged, so may the copy be, and it then shares the unchanged pages; see Pages.Commit. An
// Editor can be reused.
type Editor struct {
	Builder
	// Limit is the greatest size of the result in bytes.
	Limit int

	pending   []target // sorted by offset
	all       []target // the memory of pending
	change    Change   // nil while deleting
	mayRepeat int      // the bytes that may still be changed a second time
	ownPlan   plan
}

// Targets that repeat or contain each other make an edit process the same bytes again. It may do that with
// baseRepeatedBytes, and with the size of the document times maxRepetitions.
const (
	baseRepeatedBytes = 8 << 20
	maxRepetitions    = 8
)

type target struct{ offset, index uint32 }

// Apply replaces each of the targets, which are values within root. A target is changed after those that it contains,
// and once for each time that it is listed. Apply returns the first error of change, ErrTooLarge or ErrTooRepetitive.
//
// If change is nil, the targets are deleted. They must then be a result of Outermost that does not include root.
func (e *Editor) Apply(root Value, targets []Value, change Change) (err error) {
	e.Buf, e.pages, e.all, e.change = e.Buf[:0], root.pages, e.all[:0], change
	e.mayRepeat = baseRepeatedBytes + maxRepetitions*root.Size()
	for i, v := range targets {
		e.all = append(e.all, target{v.offset, uint32(i)})
	}
	slices.SortFunc(e.all, func(a, b target) int {
		return cmp.Or(cmp.Compare(a.offset, b.offset), cmp.Compare(a.index, b.index))
	})
	e.pending = e.all
	e.ownPlan.reset()
	if root.IsPaged() {
		e.pages.plan = nil
	}
	if root.IsPaged() && len(targets) == 1 {
		err = e.applyToOne(root, targets[0])
	} else {
		err = e.rewrite(root)
	}
	if e.pages == nil || e.pages.plan == nil {
		e.ownPlan.reset()
	}
	e.change, e.pages = nil, nil
	if err == nil && Root(e.Buf).Size()+e.ownPlan.growth() > e.Limit {
		return ErrTooLarge
	}
	return err
}

// InPlace reports whether Pages.Commit will make the last edit in place, and how many bytes it may have to copy for
// that. Buf then refers to the original document.
func (e *Editor) InPlace() (copiedBytes int, ok bool) {
	return e.ownPlan.copiedBytes(), len(e.ownPlan.splices) > 0
}

// Trim drops the references to the document, and releases each of the Editor's buffers that has more than maxBytes.
func (e *Editor) Trim(maxBytes int) {
	const targetBytes = 8
	e.ownPlan.reset()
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
	if e.hasTargetBefore(v.offset + uint32(v.Size())) {
		if err := e.rewriteContainer(v); err != nil {
			return err
		}
	} else if len(own) == 0 {
		e.Value(v)
	}
	for _, t := range own {
		if len(e.Buf) > start { // The change applies to the result of the earlier ones.
			v.data, v.format = e.take(start).data, Mixed
			e.mayRepeat -= v.Size()
		}
		if err := e.change(&e.Builder, int(t.index), v); err != nil {
			return err
		}
		if e.mayRepeat < 0 {
			return ErrTooRepetitive
		}
	}
	if e.Written() > 2*e.Limit { // Apply checks the exact limit, which does not count references and unused drafts.
		return ErrTooLarge
	}
	return nil
}

// deletions notes the children that an edit deletes from one container. Elements are omitted at once. Members are
// removed afterwards, because others take their places.
type deletions struct {
	elements int
	names    [][]byte
}

func (e *Editor) rewriteContainer(v Value) (err error) {
	var deleted deletions
	start := e.Begin()
	if v.IsPaged() {
		err = e.rewriteRun(v.wholeRun(), &deleted)
	} else {
		c := v.Children()
		err = e.rewriteChildren(&c, v.offset+uint32(len(v.data)), &deleted)
	}
	if err == nil {
		e.endLike(v, start, v.Len()-deleted.elements)
		e.inheritIndex(v, start)
		e.removeMembers(start, deleted.names)
	}
	return err
}

func (e *Editor) hasTargetBefore(offset uint32) bool {
	return len(e.pending) > 0 && e.pending[0].offset < offset
}

// rewriteRun appends the children in r with their changes. It refers to the pages that have no target.
func (e *Editor) rewriteRun(r run, deleted *deletions) error {
	switch end := r.offset + r.size(); {
	case !e.hasTargetBefore(end):
		e.Buf = r.appendAs(e.Buf, tagRun)
		return nil
	case r.level() == leafLevel:
		c := r.children()
		return e.rewriteChildren(&c, end, deleted)
	}
	for part := range r.parts() {
		if err := e.rewriteRun(part, deleted); err != nil {
			return err
		}
	}
	return nil
}

// rewriteChildren appends the children of a packed container or a leaf, which ends at the given offset.
func (e *Editor) rewriteChildren(c *Cursor, end uint32, deleted *deletions) error {
	unchanged := c.rest // begins with the children that have been passed, but not appended yet
	for e.hasTargetBefore(end) && c.Next() {
		if !e.hasTargetBefore(c.offset) {
			continue
		}
		before := unchanged[:len(unchanged)-len(c.rest)-len(c.Value.data)] // It includes the name of a member.
		e.Buf, unchanged = append(e.Buf, withTags(before, c.Value.format)...), c.rest
		isDeleted := e.change == nil && len(e.takeTargets(c.Value)) > 0
		switch {
		case isDeleted && c.isObject:
			deleted.names = append(deleted.names, c.Name)
			e.Null()
		case isDeleted:
			deleted.elements++
		default:
			if err := e.rewrite(c.Value); err != nil {
				return err
			}
		}
	}
	e.Buf = append(e.Buf, withTags(unchanged, c.Value.format)...)
	return nil
}

// removeMembers removes the named members from the object that begins at start and ends Buf.
func (e *Editor) removeMembers(start int, names [][]byte) {
	if len(names) == 0 {
		return
	}
	m := membersFor(e.take(start), names, len(names))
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
		n := countWithin(c.Value, targets)
		if n > 0 && (within == nil || c.isObject && compareNames(c.Name, last.Name) > 0) {
			last, within = c, targets[:n]
		}
		targets = targets[n:]
	}
	return lastOf(last.Value, within)
}
