package jsondoc

import "bytes"

// Places describes where some values are by the names and indexes that lead to them, so that it outlasts an edit.
type Places struct {
	isValue  bool // The place itself is meant, and there are no children.
	kind     Kind // of the container
	children []childPlaces
}

type childPlaces struct {
	name  []byte
	index int
	Places
}

// PlacesOf returns the places of values within v. They must be a result of Outermost.
func PlacesOf(v Value, values []Value) Places {
	if len(values) > 0 && values[0].offset == v.offset {
		return Places{isValue: true}
	}
	p := Places{kind: v.Kind()}
	for c := v.Children(); len(values) > 0; {
		if c.tree != nil && len(c.rest) == 0 {
			c.seekOffset(values[0].offset)
		}
		c.Next()
		if n := countWithin(c.Value, values); n > 0 {
			child := childPlaces{bytes.Clone(c.Name), int(c.index) - 1, PlacesOf(c.Value, values[:n])}
			p.children, values = append(p.children, child), values[n:]
		}
	}
	return p
}

// countWithin returns how many values at the start of the list are within container.
func countWithin(container Value, values []Value) (n int) {
	for n < len(values) && container.Contains(values[n]) {
		n++
	}
	return n
}

// AppendValues appends the values that v has at the places. It uses *work like Value.Member.
func (p *Places) AppendValues(dst []Value, v Value, work *int) []Value {
	switch {
	case p.isValue:
		return append(dst, v)
	case p.kind != v.Kind() || *work < 0:
		return dst
	case p.kind == Object:
		return p.appendFromMembers(dst, v, work)
	}
	c := v.Children()
	for _, child := range p.children {
		if child.index < v.Len() {
			*work -= c.Skip(child.index - int(c.index))
			c.Next()
			dst = child.AppendValues(dst, c.Value, work)
		}
	}
	return dst
}

func (p *Places) appendFromMembers(dst []Value, object Value, work *int) []Value {
	if len(p.children) <= maxScannedMembers {
		for _, child := range p.children {
			if member, found := object.Member(child.name, work); found {
				dst = child.AppendValues(dst, member, work)
			}
		}
		return dst
	}
	m := membersOf(object)
	*work -= maxScannedMembers * object.Len()
	for _, child := range p.children {
		if i := m.find(child.name); i >= 0 {
			dst = child.AppendValues(dst, m.list[i].value, work)
		}
	}
	return dst
}
