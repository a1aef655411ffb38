package stream

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// The RDB types of a stream.
const (
	rdbStream  = 15
	rdbStream2 = 19
	rdbStream3 = 21
	rdbStream4 = 26 // Redis 8.6 adds the state of idempotent producers
	rdbStream5 = 27 // Redis 8.8 adds the entries that XNACK has released
)

var rdbCodec = codec.Codec{
	Formats: []codec.Format{
		rdbFormat(rdbStream, 9), rdbFormat(rdbStream2, 10), rdbFormat(rdbStream3, 11), rdbFormat(rdbStream4, 13),
		rdbFormat(rdbStream5, 14),
	},
	TypeOf: codec.Always(rdbStream2),
	Write: func(_ *codec.Encoder, dst []byte, ks *keyspace.Keyspace, r data.Ref) ([]byte, bool) {
		return codec.AppendLength(dst, uint64(ks.Object(r).(*Stream).Nodes())), true
	},
	WriteMore: writeMoreRDB,
}

func rdbFormat(rdbType byte, version int) codec.Format {
	return codec.Format{Type: rdbType, Version: version, Read: func(d *codec.Decoder) { readRDB(d, rdbType) }}
}

// writeMoreRDB continues a stream. The cursor's position is the index of the next node.
func writeMoreRDB(e *codec.Encoder, dst []byte, c *codec.Cursor, end int) (out []byte, more bool) {
	s := c.Object.(*Stream)
	for ; c.Pos < uint64(s.Nodes()); c.Pos++ {
		if len(dst) >= end {
			return dst, true
		}
		dst = appendRDBNode(e, dst, s, int(c.Pos))
	}
	return appendRDBTrailer(e, dst, s), false
}

// An RDB stream consists of its nodes (blocks of entries), its metadata and its consumer groups. Each node is a base ID
// and a listpack. The listpack starts with a header: the live and deleted entry counts, the number of fields in the
// first entry, their names, and 0. Each entry then has flags, its ID relative to the base, the number of fields, names
// and values, and its own element count. The field count and names are omitted if they match the header.
const (
	entryDeleted    = 1
	entrySameFields = 2
)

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

func appendRawID(dst []byte, id ID) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, id.Ms), id.Seq)
}

func appendLengths(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = codec.AppendLength(dst, n)
	}
	return dst
}

// appendRDBNode appends node i of the stream.
func appendRDBNode(e *codec.Encoder, dst []byte, s *Stream, i int) []byte {
	base, names, entries := s.Node(i)
	p := listpack.Init(e.Pack).AppendInt(int64(len(entries))).AppendInt(0).AppendInt(int64(len(names)))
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
	e.Pack = p
	return e.Text(e.Text(dst, appendRawID(nil, base)), p)
}

// appendRDBTrailer appends the stream's metadata and consumer groups, which follow the nodes.
func appendRDBTrailer(e *codec.Encoder, dst []byte, s *Stream) []byte {
	state := s.State()
	w := groupWriter{e: e, dst: appendLengths(dst, uint64(state.Entries), state.Last.Ms, state.Last.Seq,
		state.First.Ms, state.First.Seq, state.Deleted.Ms, state.Deleted.Seq, uint64(state.Added))}
	s.VisitGroups(&w)
	return w.dst
}

// groupWriter appends consumer groups.
type groupWriter struct {
	e   *codec.Encoder
	dst []byte
}

var _ GroupVisitor = (*groupWriter)(nil)

func (w *groupWriter) Count(groups int) { w.dst = appendLengths(w.dst, uint64(groups)) }

func (w *groupWriter) Group(name string, last ID, read int64, pending int) {
	w.dst = appendLengths(w.e.Text(w.dst, []byte(name)), last.Ms, last.Seq, uint64(read), uint64(pending))
}

func (w *groupWriter) Pending(id ID, time, count int64) {
	w.dst = appendLengths(binary.LittleEndian.AppendUint64(appendRawID(w.dst, id), uint64(time)), uint64(count))
}

func (w *groupWriter) Consumers(n int) { w.dst = appendLengths(w.dst, uint64(n)) }

func (w *groupWriter) Consumer(name string, seen int64, pending int) {
	w.dst = binary.LittleEndian.AppendUint64(w.e.Text(w.dst, []byte(name)), uint64(seen))
	w.dst = appendLengths(w.dst, uint64(pending))
}

func (w *groupWriter) ConsumerPending(id ID) { w.dst = appendRawID(w.dst, id) }

// rdbReader reads a stream.
type rdbReader struct {
	*codec.Decoder
	build Builder
	first ID // ID of the first entry read
	last  ID
	n     int      // number of entries read
	names [][]byte // field names of the node's first entry
	texts []byte   // encoded fields and values of the current entry
	// sameFieldsRun counts the consecutive entries whose field names match the node header.
	sameFieldsRun int
}

func readRDB(d *codec.Decoder, rdbType byte) {
	r := rdbReader{Decoder: d}
	d.Open()
	for n := d.Length(); n > 0 && d.Err() == nil; n-- {
		key := d.Text()
		if len(key) != idBytes {
			d.Fail("stream node has an invalid key of %d bytes", len(key))
			return
		}
		base := unpackID(key)
		r.node(base, codec.NewSequence(codec.Listpack, d.Text()))
	}
	state := r.state(rdbType)
	groups := map[string]bool{}
	for n := d.Length(); n > 0 && d.Err() == nil; n-- {
		r.group(rdbType, &state, r.uniqueName("group", groups))
	}
	if rdbType >= rdbStream4 {
		r.producers()
	}
}

// producers reads the state of idempotent producers, which Redis 8.6 and later write even if XADD IDMP was never used.
func (r *rdbReader) producers() {
	r.Length() // how long an idempotency key is kept
	r.Length() // how many idempotency keys are kept
	if r.Length() > 0 {
		r.Fail("a stream with idempotent producers (XADD IDMP), which %w", codec.ErrUnsupported)
	}
	r.Length() // how many idempotent entries were added
	r.Length() // how many duplicates were refused
}

// uniqueName reads the name of a group or a consumer, which must not be in seen, and adds it to seen.
func (r *rdbReader) uniqueName(kind string, seen map[string]bool) string {
	text := r.Text()
	if !r.Charge(0, len(text)) {
		return ""
	}
	name := string(text)
	if seen[name] {
		r.Fail("duplicate stream %s %.100q", kind, name)
	}
	seen[name] = true
	return name
}

// part charges for and emits a non-entry element of the stream: its metadata, a group, a consumer or a pending entry.
func (r *rdbReader) part(name, val []byte) {
	if r.Charge(len(name)+len(val), partOverhead) {
		r.Put(name, val)
	}
}

// items reads the listpack elements of a node.
type items struct{ *codec.Sequence }

func (s items) number() int64 {
	text, _ := s.Next()
	n, ok := num.ParseInt(text)
	s.Malformed = s.Malformed || !ok
	return n
}

func (r *rdbReader) node(base ID, seq *codec.Sequence) {
	s := items{seq}
	live, deleted := s.number(), s.number()
	r.names, r.sameFieldsRun = r.names[:0], 0
	for i := s.fieldCount(r); i > 0 && !s.Malformed; i-- {
		name, ok := s.Next()
		s.Malformed = s.Malformed || !ok
		r.names = append(r.names, slices.Clone(name))
	}
	s.Malformed = s.Malformed || s.number() != 0
	for !s.Malformed && s.Remaining() > 0 && r.Err() == nil {
		flags := s.number()
		id := ID{Ms: base.Ms + uint64(s.number()), Seq: base.Seq + uint64(s.number())}
		fields, stored := r.entry(s, flags&entrySameFields != 0)
		s.number() // the entry's element count, used only for reading backward
		if flags&entryDeleted != 0 {
			deleted--
			r.sameFieldsRun = 0
			r.Charge(len(r.texts), 0)
			continue
		}
		if s.Malformed = s.Malformed || fields == 0; s.Malformed || !r.Charge(idBytes+len(r.texts), stored) {
			break
		}
		if id.Compare(r.last) <= 0 {
			r.Fail("stream entries are out of order")
			return
		}
		if r.n == 0 {
			r.first = id
		}
		r.last = id
		r.n++
		live--
		r.Put(r.build.Entry(id, r.texts))
	}
	if s.Malformed || live != 0 || deleted != 0 {
		r.Fail("corrupt stream node")
	}
}

// fieldCount reads a field count and checks it against both the remaining node size and the budget.
func (s items) fieldCount(r *rdbReader) int {
	n := s.number()
	if s.Malformed = s.Malformed || n < 0 || n > int64(s.Remaining()) || !r.CheckFits(int(n)*fieldOverhead); s.Malformed {
		return 0
	}
	return int(n)
}

// entry reads an entry's fields into r.texts. It returns the field count and an estimate of the entry's memory.
func (r *rdbReader) entry(s items, sameFields bool) (fields, stored int) {
	r.texts = r.texts[:0]
	if fields = len(r.names); !sameFields {
		fields = s.fieldCount(r)
	}
	nameBytes := 0
	for i := 0; i < fields && !s.Malformed; i++ {
		if sameFields {
			r.texts = AppendText(r.texts, r.names[i])
			nameBytes += len(r.names[i])
		} else {
			name, ok := s.Next()
			s.Malformed = s.Malformed || !ok
			r.texts = AppendText(r.texts, name)
		}
		val, ok := s.Next()
		s.Malformed = s.Malformed || !ok
		r.texts = AppendText(r.texts, val)
	}
	stored = len(r.texts) - nameBytes + codec.PackedOverhead
	if perNode := min(max((nodeBytes-nameBytes)/stored, 1), nodeEntries); r.sameFieldsRun%perNode == 0 {
		stored += nameBytes
	}
	if r.sameFieldsRun++; !sameFields {
		r.sameFieldsRun = 0
	}
	return fields, stored
}

func (r *rdbReader) id() ID { return ID{Ms: r.Length(), Seq: r.Length()} }

func (r *rdbReader) state(rdbType byte) (state State) {
	entries := r.Length()
	state.Entries, state.Last, state.Added = r.n, r.id(), int64(r.n)
	if rdbType != rdbStream {
		r.id() // the first entry's ID
		state.Deleted, state.Added = r.id(), int64(r.Length())
	}
	if entries != uint64(r.n) || state.Added < int64(r.n) || r.n > 0 && state.Last.Compare(r.last) < 0 {
		r.Fail("stream metadata does not match its entries")
	}
	r.part(r.build.State(&state))
	return state
}

// loadedDelivery holds the last delivery time and the delivery count of a pending entry.
type loadedDelivery struct{ time, count int64 }

func (r *rdbReader) rawID() ID {
	var b [idBytes]byte
	copy(b[:8], r.Bytes(8))
	copy(b[8:], r.Bytes(8))
	return unpackID(b[:])
}

// estimateEntriesRead returns the number of entries that a group has read, given its last delivered ID, or -1 if that
// cannot be determined.
func (r *rdbReader) estimateEntriesRead(last ID, state *State) int64 {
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

func (r *rdbReader) group(rdbType byte, state *State, name string) {
	last := r.id()
	entriesRead := r.estimateEntriesRead(last, state)
	if rdbType != rdbStream {
		entriesRead = int64(r.Length())
	}
	r.part(r.build.Group(name, last, max(entriesRead, -1)))
	pending := map[ID]loadedDelivery{}
	for n := r.Length(); n > 0 && r.Err() == nil; n-- {
		id := r.rawID()
		if _, duplicate := pending[id]; duplicate {
			r.Fail("duplicate pending entry in a consumer group")
		}
		pending[id] = loadedDelivery{int64(r.Uint64()), int64(min(r.Length(), math.MaxInt64))}
		r.CheckFits(len(pending) * partOverhead)
	}
	consumers := map[string]bool{}
	for n := r.Length(); n > 0 && r.Err() == nil; n-- {
		name := r.uniqueName("consumer", consumers)
		seenTime := int64(r.Uint64())
		if rdbType >= rdbStream3 {
			r.Uint64() // the consumer's last active time
		}
		r.part(r.build.Consumer(name, seenTime))
		for n := r.Length(); n > 0 && r.Err() == nil; n-- {
			id := r.rawID()
			d, exists := pending[id]
			if !exists {
				r.Fail("consumer has an entry that is not pending or belongs to another consumer")
				return
			}
			delete(pending, id)
			r.part(r.build.Pending(id, d.time, d.count))
		}
	}
	if rdbType >= rdbStream5 && r.Length() > 0 {
		r.Fail("a stream with entries released by XNACK, which %w", codec.ErrUnsupported)
	}
	if len(pending) > 0 {
		r.Fail("pending entry belongs to no consumer")
	}
}
