package stream

// This file converts between the internals of a stream and what its RDB format contains; see rdb.go.

// Nodes returns the number of stream nodes, which are the blocks that hold the entries.
func (s *Stream) Nodes() int { return len(s.entries.list) }

// Node returns the base ID, the header's field names, and the entries of node i. The field names come from the first
// entry that was added to the node.
func (s *Stream) Node(i int) (base ID, names [][]byte, entries []Entry) {
	n := &s.entries.list[i]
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

// SameFields reports whether the entry uses the field names in its node's header.
func (e *Entry) SameFields() bool { return e.names != nil }

// State returns the stream's metadata.
func (s *Stream) State() State {
	return State{Entries: s.entries.n, First: s.entries.edgeID(false), Last: s.last, Deleted: s.deleted, Added: s.added}
}

// State is a stream's metadata: the number of entries, the first ID, the last ID added, the greatest ID deleted, and
// the total number of entries ever added.
type State struct {
	Entries              int
	First, Last, Deleted ID
	Added                int64
}

// GroupVisitor receives a stream's consumer groups in the order in which RDB files store them.
type GroupVisitor interface {
	Count(groups int)
	Group(name string, last ID, read int64, pending int)
	Pending(id ID, time, count int64)
	Consumers(n int)
	Consumer(name string, seen int64, pending int)
	ConsumerPending(id ID) // a pending entry of the current consumer
}

// VisitGroups passes all consumer groups to visitor.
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
			visitor.Consumer(c.name, c.seenTime, c.pending.n)
			c.pending.each(ID{}, func(id ID, _ *struct{}) bool {
				visitor.ConsumerPending(id)
				return true
			})
		}
	}
}

// Builder encodes the parts of a stream that is being imported: its metadata, entries, groups, consumers and pending
// entries. Each method returns a part's name and value, which are valid until the next call.
type Builder struct {
	enc   partEncoder
	group group
}

// State returns the part for the stream's metadata.
func (b *Builder) State(st *State) (name, val []byte) {
	return stateName, b.enc.stateValue(&state{st.Last, st.Deleted, st.Added})
}

// Entry returns the part for an entry. texts holds alternating field names and values, encoded with AppendText.
func (b *Builder) Entry(id ID, texts []byte) (name, val []byte) { return b.enc.entryName(id), texts }

// AppendText appends a field name or value in the encoding that Builder.Entry expects.
func AppendText(dst, text []byte) []byte { return appendText(dst, text) }

// Group returns the part for a group. Subsequent consumers and pending entries belong to this group.
func (b *Builder) Group(groupName string, last ID, entriesRead int64) (name, val []byte) {
	b.group = group{name: groupName, lastDelivered: last, entriesRead: entriesRead}
	return b.enc.groupName([]byte(groupName)), b.enc.groupValue(&b.group)
}

// Consumer returns the part for a consumer.
func (b *Builder) Consumer(consumerName string, seenTime int64) (name, val []byte) {
	g := &b.group
	g.byNumber = []*consumer{{name: consumerName, seenTime: seenTime}}
	return b.enc.consumerName(g, []byte(consumerName)), b.enc.consumerValue(g.byNumber[0])
}

// Pending returns the part for a pending entry of the most recent consumer.
func (b *Builder) Pending(id ID, time, count int64) (name, val []byte) {
	g := &b.group
	return b.enc.pendingName(g, id), b.enc.pendingValue(g, &delivery{time: time, count: count})
}
