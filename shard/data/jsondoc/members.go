package jsondoc

import (
	"bytes"
	"math"
	"slices"
)

// maxScannedMembers is the number of members up to which comparing all names is faster than a hash table.
const maxScannedMembers = 16

// members is an object in a form that can be searched and changed quickly.
type members struct {
	list  []member
	index map[string]int // into list; nil while the list is short
	count int            // includes the members in member.unchanged

	// These fields are set by membersFor for a paged object.
	original Value
	changes  []nameChange
}

type member struct {
	name     []byte
	position int // in the object
	value    Value
	patch    Value // is merged into value if it is not null; see Builder.Merge
	// unchanged, if set, holds consecutive members or the reference to a run, and the other fields are unused; see
	// membersFor.
	unchanged []byte
}

// membersOf returns the members of v, or none if v is not an object. If a name is repeated, it keeps its first position
// and gets its last value.
func membersOf(v Value) (m members) {
	if v.Kind() != Object {
		return m
	}
	m.list = make([]member, 0, v.Len())
	for c := v.Children(); c.Next(); {
		m.add(c.Name).value = c.Value
	}
	return m
}

// membersFor is like membersOf for a change that concerns only the given names, and removes at most the given number of
// them. Of a large object, it lists only those members, and the ones that may take their places.
func membersFor(v Value, names [][]byte, removals int) members {
	if v.isShort() || v.Kind() != Object {
		return membersOf(v)
	}
	l := memberLoader{members: members{index: map[string]int{}}, firstMoved: v.Len() - removals}
	index := v.nameIndex(new(math.MaxInt))
	for _, name := range names {
		if index == nil {
			l.wanted.add(name)
		} else if position, ok := index.find(name); ok {
			l.positions = append(l.positions, position)
		}
	}
	slices.Sort(l.positions)
	if v.IsPaged() {
		l.load(v.wholeRun())
	} else {
		l.loadChildren(v.Children(), v.Len())
	}
	l.original, l.count = v, v.Len()
	return l.members
}

// isShort reports whether v has so few children that membersFor lists all of them.
func (v Value) isShort() bool { return !v.IsPaged() && v.Len() <= maxScannedMembers }

// memberLoader is the state of membersFor.
type memberLoader struct {
	members
	wanted     members // the wanted names, if the object has no index
	positions  []int   // where they can be otherwise, in ascending order
	firstMoved int     // the index of the first member that may take the place of another
}

// load lists the members in r, or r itself if none of them is needed.
func (l *memberLoader) load(r run) {
	items, names := len(l.list), len(l.index)
	switch {
	case l.nextCandidate(r.first) >= r.end():
	case r.level() == leafLevel:
		l.loadChildren(r.children(), r.end())
	default:
		for part := range r.parts() {
			l.load(part)
		}
	}
	if len(l.index) == names {
		l.list = l.list[:items]
		l.keep(r.appendAs(nil, tagRun))
	}
}

// loadChildren lists the members of a leaf or a packed object, which end before the given position.
func (l *memberLoader) loadChildren(c Cursor, end int) {
	unchanged := c.rest
	for i := l.nextCandidate(int(c.index)); i < end; i = l.nextCandidate(i + 1) {
		c.Skip(i - int(c.index))
		before := unchanged[:len(unchanged)-len(c.rest)]
		c.Next()
		if i >= l.firstMoved || len(l.positions) > 0 || l.wanted.find(c.Name) >= 0 {
			l.keep(before)
			l.index[string(c.Name)], unchanged = len(l.list), c.rest
			l.list = append(l.list, member{name: c.Name, position: i, value: c.Value})
		}
	}
	l.keep(unchanged)
}

func (l *memberLoader) keep(entries []byte) {
	if len(entries) > 0 {
		l.list = append(l.list, member{unchanged: entries})
	}
}

// nextCandidate returns the first position, from the given one onward, whose member may be needed.
func (l *memberLoader) nextCandidate(from int) int {
	if len(l.wanted.list) > 0 || from >= l.firstMoved {
		return from
	}
	if i, _ := slices.BinarySearch(l.positions, from); i < len(l.positions) {
		return min(l.positions[i], l.firstMoved)
	}
	return l.firstMoved
}

// find returns the index of the member with the given name, or -1.
func (m *members) find(name []byte) int {
	if m.index == nil {
		return slices.IndexFunc(m.list, func(other member) bool { return bytes.Equal(other.name, name) })
	}
	if i, ok := m.index[string(name)]; ok {
		return i
	}
	return -1
}

// add returns the member with the given name, which it appends as null if there is none.
func (m *members) add(name []byte) *member {
	if i := m.find(name); i >= 0 {
		return &m.list[i]
	}
	m.list = append(m.list, member{name: name, position: m.count})
	m.noteChange(name, m.count)
	m.count++
	if m.index != nil {
		m.index[string(name)] = len(m.list) - 1
	} else if len(m.list) > maxScannedMembers {
		m.index = make(map[string]int, cap(m.list))
		for i := range m.list {
			m.index[string(m.list[i].name)] = i
		}
	}
	return &m.list[len(m.list)-1]
}

// remove replaces the member with the given name, if there is one, by the last member.
func (m *members) remove(name []byte) {
	i, last := m.find(name), len(m.list)-1
	if i < 0 {
		return
	}
	if m.index != nil {
		m.index[string(m.list[last].name)] = i
		delete(m.index, string(name))
	}
	m.noteChange(name, removedName)
	if moved := &m.list[last]; i != last {
		moved.position = m.list[i].position
		m.noteChange(moved.name, removedName)
		m.noteChange(moved.name, moved.position)
	}
	m.list[i], m.list, m.count = m.list[last], m.list[:last], m.count-1
}

func (m *members) noteChange(name []byte, position int) {
	if m.original.IsPaged() {
		m.changes = append(m.changes, nameChange{name, position})
	}
}

// object appends the members as an object.
func (b *Builder) object(m members) {
	start := b.Begin()
	for _, member := range m.list {
		if member.unchanged != nil {
			b.Buf = append(b.Buf, member.unchanged...)
			continue
		}
		b.String(member.name)
		if member.patch.Kind() == Null {
			b.Value(member.value)
		} else {
			b.Merge(member.value, member.patch)
		}
	}
	b.EndObject(start, m.count)
	b.inheritIndex(m.original, start, m.changes...)
}

// Merge appends the result of applying a merge patch to target, as RFC 7386 defines it.
func (b *Builder) Merge(target, patch Value) {
	if patch.Kind() != Object {
		b.Value(patch)
		return
	}
	var names [][]byte
	removals := 0
	for c := patch.Children(); !target.isShort() && c.Next(); {
		names = append(names, c.Name)
		if c.Value.Kind() == Null {
			removals++
		}
	}
	m := membersFor(target, names, removals)
	for c := patch.Children(); c.Next(); {
		if c.Value.Kind() == Null {
			m.remove(c.Name)
		} else {
			m.add(c.Name).patch = c.Value
		}
	}
	b.object(m)
}

// WithMember appends a copy of object with one more member. The object must not have that name.
func (b *Builder) WithMember(object Value, name []byte, v Value) {
	if start := len(b.Buf); b.plan != nil {
		b.String(name)
		b.Value(v)
		isPlanned := b.plan.insert(object, object.Len(), b.Buf[start:], 1)
		b.Buf = b.Buf[:start]
		if isPlanned {
			b.plan.changeName(object, name, object.Len())
			b.planned(object)
			return
		}
	}
	start := b.Begin()
	b.Children(object, 0, object.Len())
	b.String(name)
	b.Value(v)
	b.EndObject(start, object.Len()+1)
	b.inheritIndex(object, start, nameChange{name, object.Len()})
}

// endUntrustedObject is like EndObject for an object that may repeat a name.
func (b *Builder) endUntrustedObject(start, count int) {
	b.EndObject(start, count)
	if hasRepeatedName(Root(b.Buf[start:])) {
		b.object(membersOf(b.take(start)))
	}
}

func hasRepeatedName(object Value) bool {
	if object.Len() > maxScannedMembers {
		names := make(map[string]struct{}, object.Len())
		for c := object.Children(); c.Next(); {
			names[string(c.Name)] = struct{}{}
		}
		return len(names) < object.Len()
	}
	names := make([][]byte, 0, maxScannedMembers)
	for c := object.Children(); c.Next(); {
		for _, name := range names {
			if bytes.Equal(name, c.Name) {
				return true
			}
		}
		names = append(names, c.Name)
	}
	return false
}
