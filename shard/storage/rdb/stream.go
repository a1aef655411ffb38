package rdb

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types/stream"
)

// An RDB stream consists of its nodes (blocks of entries), its metadata and its consumer groups. Each node is a base ID
// and a listpack. The listpack starts with a header: the live and deleted entry counts, the number of fields in the
// first entry, their names, and 0. Each entry then has flags, its ID relative to the base, the number of fields, names
// and values, and its own element count. The field count and names are omitted if they match the header.
const (
	entryDeleted    = 1
	entrySameFields = 2
)

const idBytes = 16

// Estimates for the memory budget.
const (
	// nodeBytes and nodeEntries are the assumed limits of a stream node. They matter because a loaded stream stores its
	// field names once per node.
	nodeBytes, nodeEntries = 4096, 100
	// fieldOverhead is the temporary memory for each field of the entry that is being loaded.
	fieldOverhead = 48
	// partOverhead is the memory used by a group, consumer or pending entry, excluding names.
	partOverhead = 48
)

func appendID(dst []byte, id stream.ID) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, id.Ms), id.Seq)
}

func idOf(b []byte) stream.ID {
	return stream.ID{Ms: binary.BigEndian.Uint64(b), Seq: binary.BigEndian.Uint64(b[8:])}
}

func appendNumbers(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = appendLength(dst, n)
	}
	return dst
}

// streamNode appends node i of the stream.
func (e *Encoder) streamNode(dst []byte, s *stream.Stream, i int) []byte {
	base, names, entries := s.Node(i)
	p := listpack.Init(e.pack).AppendInt(int64(len(entries))).AppendInt(0).AppendInt(int64(len(names)))
	for _, name := range names {
		p = p.Append(name)
	}
	p = p.AppendInt(0)
	for i := range entries {
		entry := &entries[i]
		flags, size := int64(entrySameFields), int64(entry.Fields+3)
		if !entry.SameFields() {
			flags, size = 0, int64(2*entry.Fields+4)
		}
		p = p.AppendInt(flags).AppendInt(int64(entry.ID.Ms - base.Ms)).AppendInt(int64(entry.ID.Seq - base.Seq))
		if !entry.SameFields() {
			p = p.AppendInt(int64(entry.Fields))
		}
		entry.Each(func(name, val []byte) {
			if !entry.SameFields() {
				p = p.Append(name)
			}
			p = p.Append(val)
		})
		p = p.AppendInt(size)
	}
	e.pack = p
	return e.text(e.text(dst, appendID(nil, base)), p)
}

// streamTrailer appends the stream's metadata and consumer groups, which follow the nodes.
func (e *Encoder) streamTrailer(dst []byte, s *stream.Stream) []byte {
	state := s.State()
	w := groupWriter{e: e, dst: appendNumbers(dst, uint64(state.Entries), state.Last.Ms, state.Last.Seq,
		state.First.Ms, state.First.Seq, state.Deleted.Ms, state.Deleted.Seq, uint64(state.Added))}
	s.VisitGroups(&w)
	return w.dst
}

// groupWriter appends consumer groups.
type groupWriter struct {
	e   *Encoder
	dst []byte
}

var _ stream.GroupVisitor = (*groupWriter)(nil)

func (w *groupWriter) Count(groups int) { w.dst = appendNumbers(w.dst, uint64(groups)) }

func (w *groupWriter) Group(name string, last stream.ID, read int64, pending int) {
	w.dst = appendNumbers(w.e.text(w.dst, []byte(name)), last.Ms, last.Seq, uint64(read), uint64(pending))
}

func (w *groupWriter) Pending(id stream.ID, time, count int64) {
	w.dst = appendNumbers(binary.LittleEndian.AppendUint64(appendID(w.dst, id), uint64(time)), uint64(count))
}

func (w *groupWriter) Consumers(n int) { w.dst = appendNumbers(w.dst, uint64(n)) }

func (w *groupWriter) Consumer(name string, seen int64, pending int) {
	w.dst = binary.LittleEndian.AppendUint64(w.e.text(w.dst, []byte(name)), uint64(seen))
	w.dst = appendNumbers(w.dst, uint64(pending))
}

func (w *groupWriter) ConsumerPending(id stream.ID) { w.dst = appendID(w.dst, id) }

// streamReader reads a stream.
type streamReader struct {
	*decoder
	build stream.Builder
	first stream.ID // ID of the first entry read
	last  stream.ID
	n     int      // number of entries read
	names [][]byte // field names of the node's first entry
	texts []byte   // encoded fields and values of the current entry
	// sameFieldsRun counts the consecutive entries whose field names match the node header.
	sameFieldsRun int
}

func (d *decoder) stream(rdbType byte) {
	r := streamReader{decoder: d}
	d.kind = keyspace.Stream
	d.ops = d.AppendLarge(d.ops, keyspace.Stream, 0)
	for n := d.length(); n > 0 && d.err == nil; n-- {
		key := d.text()
		if len(key) != idBytes {
			d.fail("stream node has an invalid key of %d bytes", len(key))
			return
		}
		base := idOf(key)
		r.node(base, newSequence(formListpack, d.text()))
	}
	state := r.state(rdbType)
	groups := map[string]bool{}
	for n := d.length(); n > 0 && d.err == nil; n-- {
		r.group(rdbType, &state, r.uniqueName("group", groups))
	}
	if rdbType >= typeStream4 {
		r.producers()
	}
}

// producers reads the state of idempotent producers, which Redis 8.6 and later write even if XADD IDMP was never used.
func (r *streamReader) producers() {
	r.length() // how long an idempotency key is kept
	r.length() // how many idempotency keys are kept
	if r.length() > 0 {
		r.fail("a stream with idempotent producers (XADD IDMP), which %w", ErrUnsupported)
	}
	r.length() // how many idempotent entries were added
	r.length() // how many duplicates were refused
}

// uniqueName reads the name of a group or a consumer, which must not be in seen, and adds it to seen.
func (r *streamReader) uniqueName(kind string, seen map[string]bool) string {
	text := r.text()
	if !r.charge(0, len(text)) {
		return ""
	}
	name := string(text)
	if seen[name] {
		r.fail("duplicate stream %s %.100q", kind, name)
	}
	seen[name] = true
	return name
}

// part charges for and emits a non-entry element of the stream: its metadata, a group, a consumer or a pending entry.
func (r *streamReader) part(name, val []byte) {
	if r.charge(len(name)+len(val), partOverhead) {
		r.element(name, val)
	}
}

// items reads the listpack elements of a node.
type items struct{ *sequence }

func (s items) number() int64 {
	text, _ := s.next()
	n, ok := num.ParseInt(text)
	s.malformed = s.malformed || !ok
	return n
}

func (r *streamReader) node(base stream.ID, seq *sequence) {
	s := items{seq}
	live, deleted := s.number(), s.number()
	r.names, r.sameFieldsRun = r.names[:0], 0
	for i := s.fieldCount(r); i > 0 && !s.malformed; i-- {
		name, ok := s.next()
		s.malformed = s.malformed || !ok
		r.names = append(r.names, slices.Clone(name))
	}
	s.malformed = s.malformed || s.number() != 0
	for !s.malformed && len(s.rest) > 0 && r.err == nil {
		flags := s.number()
		id := stream.ID{Ms: base.Ms + uint64(s.number()), Seq: base.Seq + uint64(s.number())}
		fields, stored := r.entry(s, flags&entrySameFields != 0)
		s.number() // the entry's element count, used only for reading backward
		if flags&entryDeleted != 0 {
			deleted--
			r.sameFieldsRun = 0
			r.charge(len(r.texts), 0)
			continue
		}
		if s.malformed = s.malformed || fields == 0; s.malformed || !r.charge(idBytes+len(r.texts), stored) {
			break
		}
		if id.Compare(r.last) <= 0 {
			r.fail("stream entries are out of order")
			return
		}
		if r.n == 0 {
			r.first = id
		}
		r.last = id
		r.n++
		live--
		r.element(r.build.Entry(id, r.texts))
	}
	if s.malformed || live != 0 || deleted != 0 {
		r.fail("corrupt stream node")
	}
}

// fieldCount reads a field count and checks it against both the remaining node size and the budget.
func (s items) fieldCount(r *streamReader) int {
	n := s.number()
	if s.malformed = s.malformed || n < 0 || n > int64(len(s.rest)) || !r.checkFits(int(n)*fieldOverhead); s.malformed {
		return 0
	}
	return int(n)
}

// entry reads an entry's fields into r.texts. It returns the field count and an estimate of the entry's memory.
func (r *streamReader) entry(s items, sameFields bool) (fields, stored int) {
	r.texts = r.texts[:0]
	if fields = len(r.names); !sameFields {
		fields = s.fieldCount(r)
	}
	nameBytes := 0
	for i := 0; i < fields && !s.malformed; i++ {
		if sameFields {
			r.texts = stream.AppendText(r.texts, r.names[i])
			nameBytes += len(r.names[i])
		} else {
			name, ok := s.next()
			s.malformed = s.malformed || !ok
			r.texts = stream.AppendText(r.texts, name)
		}
		val, ok := s.next()
		s.malformed = s.malformed || !ok
		r.texts = stream.AppendText(r.texts, val)
	}
	stored = len(r.texts) - nameBytes + packedOverhead
	if perNode := min(max((nodeBytes-nameBytes)/stored, 1), nodeEntries); r.sameFieldsRun%perNode == 0 {
		stored += nameBytes
	}
	if r.sameFieldsRun++; !sameFields {
		r.sameFieldsRun = 0
	}
	return fields, stored
}

func (r *streamReader) id() stream.ID { return stream.ID{Ms: r.length(), Seq: r.length()} }

func (r *streamReader) state(rdbType byte) (state stream.State) {
	entries := r.length()
	state.Entries, state.Last, state.Added = r.n, r.id(), int64(r.n)
	if rdbType != typeStream {
		r.id() // the first entry's ID
		state.Deleted, state.Added = r.id(), int64(r.length())
	}
	if entries != uint64(r.n) || state.Added < int64(r.n) || r.n > 0 && state.Last.Compare(r.last) < 0 {
		r.fail("stream metadata does not match its entries")
	}
	r.part(r.build.State(&state))
	return state
}

// delivery holds the last delivery time and the delivery count of a pending entry.
type delivery struct{ time, count int64 }

func (r *streamReader) rawID() stream.ID {
	var b [idBytes]byte
	copy(b[:8], r.bytes(8))
	copy(b[8:], r.bytes(8))
	return idOf(b[:])
}

// estimateEntriesRead returns the number of entries that a group has read, given its last delivered ID, or -1 if that
// cannot be determined.
func (r *streamReader) estimateEntriesRead(last stream.ID, state *stream.State) int64 {
	switch {
	case last == state.Last:
		return state.Added
	case last.Compare(r.first) < 0:
		return 0
	case last == r.first:
		return 1
	}
	return -1
}

func (r *streamReader) group(rdbType byte, state *stream.State, name string) {
	last := r.id()
	entriesRead := r.estimateEntriesRead(last, state)
	if rdbType != typeStream {
		entriesRead = int64(r.length())
	}
	r.part(r.build.Group(name, last, max(entriesRead, -1)))
	pending := map[stream.ID]delivery{}
	for n := r.length(); n > 0 && r.err == nil; n-- {
		id := r.rawID()
		if _, duplicate := pending[id]; duplicate {
			r.fail("duplicate pending entry in a consumer group")
		}
		pending[id] = delivery{int64(r.uint64()), int64(min(r.length(), math.MaxInt64))}
		r.checkFits(len(pending) * partOverhead)
	}
	consumers := map[string]bool{}
	for n := r.length(); n > 0 && r.err == nil; n-- {
		name := r.uniqueName("consumer", consumers)
		seenTime := int64(r.uint64())
		if rdbType >= typeStream3 {
			r.uint64() // the consumer's last active time
		}
		r.part(r.build.Consumer(name, seenTime))
		for n := r.length(); n > 0 && r.err == nil; n-- {
			id := r.rawID()
			d, exists := pending[id]
			if !exists {
				r.fail("consumer has an entry that is not pending or belongs to another consumer")
				return
			}
			delete(pending, id)
			r.part(r.build.Pending(id, d.time, d.count))
		}
	}
	if rdbType >= typeStream5 && r.length() > 0 {
		r.fail("a stream with entries released by XNACK, which %w", ErrUnsupported)
	}
	if len(pending) > 0 {
		r.fail("pending entry belongs to no consumer")
	}
}
