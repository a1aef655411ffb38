package stream

// What the format of RDB files needs of a stream.

// Nodes returns how many nodes of entries the stream has.
func (s *Stream) Nodes() int { return len(s.entries.all) }

// Node returns the ID that node i begins with, the names of the fields that its first entry had, and its entries.
func (s *Stream) Node(i int) (base ID, names [][]byte, entries []Entry) {
	n := &s.entries.all[i]
	r := s.entries.read(n)
	head := r.names
	for range uvarint(&head) {
		var name []byte
		name, head = cutText(head)
		names = append(names, name)
	}
	for e, ok := r.next(); ok; e, ok = r.next() {
		entries = append(entries, e)
	}
	return n.base, names, entries
}

// Same tells whether the entry has the names of its node.
func (e *Entry) SameFields() bool { return e.names != nil }

// State returns what a stream knows of the entries that it has, and had.
func (s *Stream) State() State {
	return State{Entries: s.entries.n, First: s.entries.edgeID(false), Last: s.last, Deleted: s.deleted, Added: s.added}
}

// State is what a stream knows of its entries: how many there are, the first, the last that was added, the greatest
// that was deleted, and how many were added.
type State struct {
	Entries              int
	First, Last, Deleted ID
	Added                int64
}

// Groups takes the consumer groups of a stream in their order in RDB files.
type GroupVisitor interface {
	Count(groups int)
	Group(name string, last ID, read int64, pending int)
	Pending(id ID, time, count int64)
	Consumers(n int)
	Consumer(name string, seen int64, pending int)
	ConsumerPending(id ID) // a pending entry of the consumer
}

// Tell gives all groups to to.
func (s *Stream) VisitGroups(visitor GroupVisitor) {
	visitor.Count(len(s.groups))
	for _, g := range s.groups {
		visitor.Group(g.name, g.lastDelivered, g.entriesRead, g.pending.n)
		g.pending.each(ID{}, func(id ID, d *delivery) bool {
			visitor.Pending(id, d.time, d.count)
			return true
		})
		visitor.Consumers(len(g.consumers))
		for _, c := range g.consumers {
			visitor.Consumer(c.name, c.seen, c.pending.n)
			c.pending.each(ID{}, func(id ID, _ *struct{}) bool {
				visitor.ConsumerPending(id)
				return true
			})
		}
	}
}

// Builder makes the parts of a stream that comes from elsewhere. What its methods return is valid until the next
// call.
type Builder struct {
	text  partEncoder
	group group
}

// State returns the part with what a stream knows of its entries.
func (b *Builder) State(st *State) (name, val []byte) {
	return stateName, b.text.stateValue(&state{st.Last, st.Deleted, st.Added})
}

// Entry returns the part of an entry. texts are names and values, as AppendText has appended them.
func (b *Builder) Entry(id ID, texts []byte) (name, val []byte) { return b.text.entryName(id), texts }

// AppendText appends the name or the value of a field.
func AppendText(dst, text []byte) []byte { return appendText(dst, text) }

// Group returns the part of a group. The next parts are its.
func (b *Builder) Group(partName string, last ID, read int64) (name, val []byte) {
	b.group = group{name: partName, lastDelivered: last, entriesRead: read}
	return b.text.groupName([]byte(partName)), b.text.groupValue(&b.group)
}

// Consumer returns the part of a consumer.
func (b *Builder) Consumer(partName string, seen int64) (name, val []byte) {
	g := &b.group
	g.byNumber = []*consumer{{name: partName, seen: seen}}
	return b.text.consumerName(g, []byte(partName)), b.text.consumerValue(g.byNumber[0])
}

// Pending returns the part of an entry that is pending for the last consumer.
func (b *Builder) Pending(id ID, time, count int64) (name, val []byte) {
	g := &b.group
	return b.text.pendingName(g, id), b.text.pendingValue(g, &delivery{time: time, count: count})
}
