package stream

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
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

// The first RDB versions that can hold idempotent IDs and released entries.
const (
	DedupVersion   = 13
	ReleaseVersion = 14
)

var rdbCodec = codec.Codec{
	Formats: []codec.Format{
		rdbFormat(rdbStream, 9), rdbFormat(rdbStream2, 10), rdbFormat(rdbStream3, 11),
		rdbFormat(rdbStream4, DedupVersion), rdbFormat(rdbStream5, ReleaseVersion),
	},
	TypeFor: func(target codec.Target, ks *keyspace.Keyspace, r data.Ref) byte {
		return ks.Object(r).(*Stream).rdbType(target)
	},
	Write: func(_ *codec.Encoder, dst []byte, ks *keyspace.Keyspace, r data.Ref) ([]byte, bool) {
		return codec.AppendLength(dst, uint64(len(ks.Object(r).(*Stream).entries.list))), true
	},
	WriteMore: writeMoreRDB,
}

// rdbType returns the oldest type that can hold the stream. The consumers' active times and the counters of dedupState
// do not justify a newer type, because it would keep older servers from reading any stream.
//
// Every format of a stream uses listpacks. If they are not portable, the stream gets the type of Redis 8.8, so that the
// servers with the older layout refuse it instead of crashing.
func (s *Stream) rdbType(target codec.Target) byte {
	switch {
	case target != codec.Valkey91 && !s.isPortable():
		return rdbStream5
	case slices.ContainsFunc(s.groups, func(g *group) bool { return g.released > 0 }):
		return rdbStream5
	case s.producers.n > 0 || s.dedup.seconds != defaultDedup.seconds || s.dedup.size != defaultDedup.size:
		return rdbStream4
	}
	return rdbStream2
}

// isPortable reports whether the listpacks of the stream's RDB nodes are portable; see listpack.Portable.
func (s *Stream) isPortable() bool {
	portable := true
	for i := range s.entries.list {
		if len(s.ks.Arena.Val(s.entries.list[i].ref)) <= maxNode { // All unportable strings are longer.
			continue
		}
		r := s.entries.read(&s.entries.list[i])
		for e, ok := r.next(); ok; e, ok = r.next() {
			e.Each(func(name, val []byte) {
				portable = portable && listpack.PortableLen(len(name)) && listpack.PortableLen(len(val))
			})
		}
	}
	return portable
}

var defaultDedup = newDedupState(engine.DefaultConfig())

func rdbFormat(rdbType byte, version int) codec.Format {
	return codec.Format{Type: rdbType, Version: version, Read: func(d *codec.Decoder) { readRDB(d, rdbType) }}
}

// writeMoreRDB continues a stream. The cursor's position is the index of the next node.
func writeMoreRDB(e *codec.Encoder, dst []byte, c *codec.Cursor, end int) (out []byte, more bool) {
	s := c.Object.(*Stream)
	for ; c.Pos < uint64(len(s.entries.list)); c.Pos++ {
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

func appendLengths(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = codec.AppendLength(dst, n)
	}
	return dst
}

// nodeContents returns the base ID, the header's field names, and the entries of node i. The field names come from the
// first entry that was added to the node.
func (s *Stream) nodeContents(i int) (base ID, names [][]byte, entries []Entry) {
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

// appendRDBNode appends node i of the stream.
func appendRDBNode(e *codec.Encoder, dst []byte, s *Stream, i int) []byte {
	base, names, entries := s.nodeContents(i)
	p := listpack.Init(e.Pack).AppendInt(int64(len(entries))).AppendInt(0).AppendInt(int64(len(names)))
	for _, name := range names {
		p = p.Append(name)
	}
	p = p.AppendInt(0)
	for i := range entries {
		entry := &entries[i]
		flags, size := int64(entrySameFields), int64(entry.Fields+3)
		if entry.names == nil {
			flags, size = 0, int64(2*entry.Fields+4)
		}
		p = p.AppendInt(flags).AppendInt(int64(entry.ID.Ms - base.Ms)).AppendInt(int64(entry.ID.Seq - base.Seq))
		if entry.names == nil {
			p = p.AppendInt(int64(entry.Fields))
		}
		entry.Each(func(name, val []byte) {
			if entry.names == nil {
				p = p.Append(name)
			}
			p = p.Append(val)
		})
		p = p.AppendInt(size)
	}
	e.Pack = p
	return e.Text(e.Text(dst, base.pack(nil)), p)
}

// appendRDBTrailer appends the stream's metadata and consumer groups, which follow the nodes.
func appendRDBTrailer(e *codec.Encoder, dst []byte, s *Stream) []byte {
	first, rdbType := s.entries.edgeID(false), s.rdbType(e.Target)
	dst = appendLengths(dst, uint64(s.entries.n), s.last.Ms, s.last.Seq, first.Ms, first.Seq, s.deleted.Ms,
		s.deleted.Seq, uint64(s.added), uint64(len(s.groups)))
	for _, g := range s.groups {
		dst = appendRDBGroup(e, dst, g, rdbType)
	}
	if rdbType >= rdbStream4 {
		dst = appendRDBProducers(e, dst, s)
	}
	return dst
}

func appendRDBGroup(e *codec.Encoder, dst []byte, g *group, rdbType byte) []byte {
	le := binary.LittleEndian
	dst = appendLengths(e.Text(dst, []byte(g.name)), g.lastDelivered.Ms, g.lastDelivered.Seq, uint64(g.entriesRead),
		uint64(g.pending.n))
	g.pending.each(ID{}, func(id ID, d *delivery) bool {
		dst = appendLengths(le.AppendUint64(id.pack(dst), uint64(d.time)), uint64(d.count))
		return true
	})
	dst = appendLengths(dst, uint64(len(g.consumers)))
	for _, c := range g.consumers {
		if dst = le.AppendUint64(e.Text(dst, []byte(c.name)), uint64(c.seenTime)); rdbType >= rdbStream3 {
			dst = le.AppendUint64(dst, uint64(c.activeTime))
		}
		dst = appendLengths(dst, uint64(c.pending.n))
		c.pending.each(ID{}, func(id ID, _ *struct{}) bool {
			dst = id.pack(dst)
			return true
		})
	}
	if rdbType >= rdbStream5 {
		dst = appendLengths(dst, uint64(g.released))
		g.byIdle.each(ID{}, func(_ ID, id *ID) bool {
			released := g.pending.get(*id).isReleased()
			if released {
				dst = id.pack(dst)
			}
			return released
		})
	}
	return dst
}

func appendRDBProducers(e *codec.Encoder, dst []byte, s *Stream) []byte {
	dst = appendLengths(dst, uint64(s.dedup.seconds), uint64(s.dedup.size), uint64(len(s.producers.list)))
	for _, p := range s.producers.list {
		dst = appendLengths(e.Text(dst, []byte(p.name)), uint64(len(p.records)))
		for _, r := range p.records {
			dst = appendLengths(e.Text(dst, []byte(r.iid)), r.entry.Ms, r.entry.Seq)
		}
	}
	return appendLengths(dst, uint64(s.dedup.added), uint64(s.dedup.duplicates))
}

// rdbReader reads a stream.
type rdbReader struct {
	*codec.Decoder
	enc   partEncoder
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
		r.producers(&state.dedup)
	}
	r.part(stateName, r.enc.stateValue(&state))
}

// producers reads the deduplication state, which Redis 8.6 and later write even if XADD IDMP was never used.
func (r *rdbReader) producers(dedup *dedupState) {
	dedup.seconds, dedup.size = int64(r.Length()), int64(r.Length())
	if !dedup.valid() {
		r.Fail("invalid deduplication settings of a stream")
	}
	names := map[string]bool{}
	for n := r.Length(); n > 0 && r.Err() == nil; n-- {
		name, iids := []byte(r.uniqueName("producer", names)), map[string]bool{}
		for number, count := uint64(0), r.Length(); number < count && r.Err() == nil; number++ {
			record := iidRecord{iid: r.uniqueName("idempotent ID", iids), entry: r.id()}
			r.part(r.enc.recordName(name, number), r.enc.recordValue(&record))
		}
	}
	dedup.added, dedup.duplicates = int64(r.Length()), int64(r.Length())
}

// uniqueName reads the name of a group, a consumer or the like, which must not be in seen, and adds it to seen.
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

// part charges for and emits a part of the stream that is not an entry.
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
		r.Put(r.enc.entryName(id), r.texts)
	}
	if s.Malformed || live != 0 || deleted != 0 {
		r.Fail("corrupt stream node")
	}
}

// fieldCount reads a field count and checks it against both the remaining node size and the budget.
func (s items) fieldCount(r *rdbReader) int {
	n := s.number()
	s.Malformed = s.Malformed || n < 0 || n > int64(s.Remaining()) || !r.CheckFits(int(n)*fieldOverhead)
	if s.Malformed {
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
			r.texts = appendText(r.texts, r.names[i])
			nameBytes += len(r.names[i])
		} else {
			name, ok := s.Next()
			s.Malformed = s.Malformed || !ok
			r.texts = appendText(r.texts, name)
		}
		val, ok := s.Next()
		s.Malformed = s.Malformed || !ok
		r.texts = appendText(r.texts, val)
	}
	stored = len(r.texts) - nameBytes + codec.PackedOverhead
	if perNode := min(max((nodeBytes-nameBytes)/stored, 1), nodeEntries); r.sameFieldsRun%perNode == 0 {
		stored += nameBytes
	}
	r.sameFieldsRun++
	if !sameFields {
		r.sameFieldsRun = 0
	}
	return fields, stored
}

func (r *rdbReader) id() ID { return ID{Ms: r.Length(), Seq: r.Length()} }

func (r *rdbReader) state(rdbType byte) state {
	entries := r.Length()
	st := state{last: r.id(), added: int64(r.n), dedup: newDedupState(r.Config)}
	if rdbType != rdbStream {
		r.id() // the first entry's ID
		st.deleted, st.added = r.id(), int64(r.Length())
	}
	if entries != uint64(r.n) || st.added < int64(r.n) || r.n > 0 && st.last.Compare(r.last) < 0 {
		r.Fail("stream metadata does not match its entries")
	}
	return st
}

func (r *rdbReader) rawID() ID {
	var b [idBytes]byte
	copy(b[:8], r.Bytes(8))
	copy(b[8:], r.Bytes(8))
	return unpackID(b[:])
}

// estimateEntriesRead returns the number of entries that a group has read, given its last delivered ID, or -1 if that
// cannot be determined.
func (r *rdbReader) estimateEntriesRead(last ID, st *state) int64 {
	switch {
	case last == st.last:
		return st.added
	case last.Compare(r.first) < 0:
		return 0
	case last == r.first:
		return 1
	}
	return -1
}

func (r *rdbReader) group(rdbType byte, st *state, name string) {
	g := &group{name: name, lastDelivered: r.id()}
	g.entriesRead = r.estimateEntriesRead(g.lastDelivered, st)
	if rdbType != rdbStream {
		g.entriesRead = max(int64(r.Length()), unknown)
	}
	r.part(r.enc.groupName([]byte(name)), r.enc.groupValue(g))
	unassigned := r.pendingEntries()
	consumers := map[string]bool{}
	for n := r.Length(); n > 0 && r.Err() == nil; n-- {
		c := &consumer{name: r.uniqueName("consumer", consumers)}
		c.seenTime = int64(r.Uint64())
		c.activeTime = c.seenTime
		if rdbType >= rdbStream3 {
			c.activeTime = int64(r.Uint64())
		}
		g.byNumber = []*consumer{c}
		r.part(r.enc.consumerName(g, []byte(c.name)), r.enc.consumerValue(c))
		r.assign(g, unassigned, c.number)
	}
	if rdbType >= rdbStream5 {
		r.assign(g, unassigned, noConsumer)
	}
	if len(unassigned) > 0 {
		r.Fail("pending entry belongs to no consumer")
	}
}

// pendingEntries reads a group's pending entries, which do not yet say whom they belong to.
func (r *rdbReader) pendingEntries() map[ID]delivery {
	pending, perTime := map[ID]delivery{}, map[int64]uint64{}
	for n := r.Length(); n > 0 && r.Err() == nil; n-- {
		id := r.rawID()
		if _, duplicate := pending[id]; duplicate {
			r.Fail("duplicate pending entry in a consumer group")
		}
		d := delivery{time: max(int64(r.Uint64()), 0), count: int64(min(r.Length(), math.MaxInt64))}
		d.order = perTime[d.time]
		pending[id], perTime[d.time] = d, d.order+1
		r.CheckFits(len(pending) * partOverhead)
	}
	return pending
}

// assign reads the IDs of the entries that belong to a consumer of g or to noConsumer, and takes them from unassigned.
func (r *rdbReader) assign(g *group, unassigned map[ID]delivery, consumerNum int) {
	for i, n := uint64(0), r.Length(); i < n && r.Err() == nil; i++ {
		id := r.rawID()
		d, exists := unassigned[id]
		if !exists {
			r.Fail("consumer has an entry that is not pending or belongs to another consumer")
			return
		}
		delete(unassigned, id)
		d.consumerNum = consumerNum
		if d.isReleased() {
			d.time, d.order = 0, i
		}
		r.part(r.enc.pendingName(g, id), r.enc.pendingValue(g, &d))
	}
}
