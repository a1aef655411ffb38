package jsondoc

import (
	"bytes"
	"slices"
)

// maxScannedMembers is the number of members up to which comparing all names is faster than a hash table.
const maxScannedMembers = 16

// members is an object in a form that can be searched and changed quickly.
type members struct {
	list  []member
	index map[string]int // into list; nil while the list is short
}

type member struct {
	name  []byte
	value Value
	patch Value // is merged into value if it is not null; see Builder.Merge
	// run, if set, refers to consecutive unchanged members, and the other fields are unused; see membersFor.
	run reference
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

// maxFilteredNames is the number of names up to which asking a branch's filter is faster than reading its leaves.
const maxFilteredNames = 64

// membersFor is like membersOf for a change that concerns only the given names, and removes at most the given number of
// them. Of a paged object, it lists only the leaves that have those names or the members that will take their places.
func membersFor(v Value, names [][]byte, removals int) members {
	if !v.IsPaged() || v.Kind() != Object {
		return membersOf(v)
	}
	l := memberLoader{members: members{index: map[string]int{}}, firstMoved: v.Len() - removals}
	for _, name := range names {
		l.wanted.add(name)
		l.hashes = append(l.hashes, hashName(name))
	}
	l.load(v.wholeRun())
	return l.members
}

// memberLoader is the state of membersFor.
type memberLoader struct {
	members
	wanted     members
	hashes     []uint64 // of the wanted names
	firstMoved int      // the index of the first member that may take the place of another
}

// load lists the members in r, or r itself if none of them is needed.
func (l *memberLoader) load(r run) {
	items, names := len(l.list), len(l.index)
	switch {
	case r.end() <= l.firstMoved && !l.mayHaveWanted(r):
	case r.level() == leafLevel:
		for c := r.children(); c.Next(); {
			l.add(c.Name).value = c.Value
		}
	default:
		for part := range r.parts() {
			l.load(part)
		}
	}
	if len(l.index) == names {
		l.list = append(l.list[:items], member{run: r.reference})
	}
}

func (l *memberLoader) mayHaveWanted(r run) bool {
	switch {
	case r.level() == leafLevel:
		for c := r.children(); c.Next(); {
			if l.wanted.find(c.Name) >= 0 {
				return true
			}
		}
		return false
	case r.level() == filterLevel && len(l.hashes) <= maxFilteredNames:
		return slices.ContainsFunc(l.hashes, r.filter(new(int)).mayHave)
	}
	return true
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
	m.list = append(m.list, member{name: name})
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
	m.list[i], m.list = m.list[last], m.list[:last]
}

// object appends the members as an object.
func (b *Builder) object(m members) {
	start := b.Begin()
	for _, member := range m.list {
		if member.run != nil { // The object is then paged, and EndObject counts its members itself.
			b.Buf = member.run.appendAs(b.Buf, tagRun)
			continue
		}
		b.String(member.name)
		if member.patch.Kind() == Null {
			b.Value(member.value)
		} else {
			b.Merge(member.value, member.patch)
		}
	}
	b.EndObject(start, len(m.list))
}

// Merge appends the result of applying a merge patch to target, as RFC 7386 defines it.
func (b *Builder) Merge(target, patch Value) {
	if patch.Kind() != Object {
		b.Value(patch)
		return
	}
	var names [][]byte
	removals := 0
	for c := patch.Children(); target.IsPaged() && c.Next(); {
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
	start := b.Begin()
	b.Children(object, 0, object.Len())
	b.String(name)
	b.Value(v)
	b.EndObject(start, object.Len()+1)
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
