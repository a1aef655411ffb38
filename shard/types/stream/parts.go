package stream

import (
	"bytes"
	"encoding/binary"
	"slices"
	"unsafe"
)

// For snapshots and the change log, a stream is a sequence of named parts; see keyspace.OrderedObject. The first byte
// of a name is the kind of the part. The subkinds of a group's parts are numbered in the order in which they are
// transferred.
//
//	Name                              Value
//	state                             last, deleted, added, and the fields of dedupState
//	entry, ID                         field names and values
//	group, name, groupState           last delivered ID, entries read + 1
//	group, name, groupConsumer, name  time last seen, time last active + 1
//	group, name, groupPending, ID     delivery time, count and order, then the consumer's name unless it is released
//	record, producer's name, number   entry ID, idempotent ID
//
// The names of groups and producers are encoded so that part names sort in the same order; see appendName.
const (
	partState = iota
	partEntry
	partGroup
	partRecord
)

const (
	groupState = iota
	groupConsumer
	groupPending
)

var stateName = []byte{partState}

// appendName appends an escaped name and a terminator. The terminator sorts before any other continuation, so that a
// name sorts before every longer name that starts with it.
func appendName(dst, text []byte) []byte {
	for _, b := range text {
		if dst = append(dst, b); b == 0 {
			dst = append(dst, 0xFF)
		}
	}
	return append(dst, 0, 1)
}

// cutName is the inverse of appendName.
func cutName(b []byte) (text, rest []byte, ok bool) {
	for {
		i := bytes.IndexByte(b, 0)
		if i < 0 || i+1 == len(b) {
			return nil, nil, false
		}
		text = append(text, b[:i]...)
		if b[i+1] == 1 {
			return text, b[i+2:], true
		}
		text, b = append(text, 0), b[i+2:]
	}
}

// partEncoder encodes the names and values of stream parts. A returned name is valid until the next name is encoded,
// and likewise for values.
type partEncoder struct{ name, val []byte }

func (enc *partEncoder) entryName(id ID) []byte {
	enc.name = id.pack(append(enc.name[:0], partEntry))
	return enc.name
}

func (enc *partEncoder) groupName(name []byte) []byte {
	enc.name = append(appendName(append(enc.name[:0], partGroup), name), groupState)
	return enc.name
}

func (enc *partEncoder) consumerName(g *group, name []byte) []byte {
	enc.name = append(append(appendName(append(enc.name[:0], partGroup), []byte(g.name)), groupConsumer), name...)
	return enc.name
}

func (enc *partEncoder) pendingName(g *group, id ID) []byte {
	enc.name = id.pack(append(appendName(append(enc.name[:0], partGroup), []byte(g.name)), groupPending))
	return enc.name
}

func (enc *partEncoder) recordName(producer []byte, number uint64) []byte {
	enc.name = binary.BigEndian.AppendUint64(appendName(append(enc.name[:0], partRecord), producer), number)
	return enc.name
}

// part is a decoded part name.
type part struct {
	kind     byte
	id       ID     // ID of an entry or a pending entry
	group    []byte // name of the group
	subkind  byte   // groupState, groupConsumer or groupPending
	consumer []byte
	producer []byte
	number   uint64 // number of a producer's record
}

func parsePart(name []byte) (p part, ok bool) {
	if len(name) == 0 {
		return p, false
	}
	p.kind = name[0]
	switch rest := name[1:]; {
	case p.kind == partState:
		return p, len(rest) == 0
	case p.kind == partEntry && len(rest) == idBytes:
		p.id = unpackID(rest)
		return p, true
	case p.kind == partRecord:
		if p.producer, rest, ok = cutName(rest); ok && len(rest) == 8 {
			p.number = binary.BigEndian.Uint64(rest)
			return p, true
		}
	case p.kind == partGroup:
		if p.group, rest, ok = cutName(rest); !ok || len(rest) == 0 {
			return p, false
		}
		p.subkind, rest = rest[0], rest[1:]
		switch {
		case p.subkind == groupState:
			return p, len(rest) == 0
		case p.subkind == groupConsumer:
			p.consumer = rest
			return p, true
		case p.subkind == groupPending && len(rest) == idBytes:
			p.id = unpackID(rest)
			return p, true
		}
	}
	return p, false
}

func appendNumbers(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

func (enc *partEncoder) stateValue(st *state) []byte {
	enc.val = appendNumbers(enc.val[:0], st.last.Ms, st.last.Seq, st.deleted.Ms, st.deleted.Seq, uint64(st.added),
		uint64(st.dedup.seconds), uint64(st.dedup.size), uint64(st.dedup.added), uint64(st.dedup.duplicates))
	return enc.val
}

// maxRetainedValue is the maximum size, in bytes, of the value buffer that a partEncoder keeps. Every stream has a
// partEncoder, which must not retain a second copy of a large entry.
const maxRetainedValue = 1 << 10

func (enc *partEncoder) entryValue(e *Entry) []byte {
	b := enc.val[:0]
	e.Each(func(name, val []byte) { b = appendText(appendText(b, name), val) })
	if cap(b) <= maxRetainedValue {
		enc.val = b
	}
	return b
}

func (enc *partEncoder) groupValue(g *group) []byte {
	enc.val = appendNumbers(enc.val[:0], g.lastDelivered.Ms, g.lastDelivered.Seq, uint64(g.entriesRead+1))
	return enc.val
}

func (enc *partEncoder) consumerValue(c *consumer) []byte {
	enc.val = appendNumbers(enc.val[:0], uint64(c.seenTime), uint64(c.activeTime+1))
	return enc.val
}

func (enc *partEncoder) pendingValue(g *group, d *delivery) []byte {
	enc.val = appendNumbers(enc.val[:0], uint64(d.time), uint64(d.count), d.order)
	if !d.isReleased() {
		enc.val = appendText(enc.val, []byte(g.owner(d)))
	}
	return enc.val
}

func (enc *partEncoder) recordValue(r *iidRecord) []byte {
	b := append(appendNumbers(enc.val[:0], r.entry.Ms, r.entry.Seq), r.iid...)
	if cap(b) <= maxRetainedValue {
		enc.val = b
	}
	return b
}

// Part implements keyspace.OrderedObject.
func (s *Stream) Part(name []byte) (val []byte, ok bool) {
	p, ok := parsePart(name)
	switch {
	case !ok:
		return nil, false
	case p.kind == partState:
		return s.scratch.stateValue(&s.state), true
	case p.kind == partEntry:
		e, exists := s.entries.get(p.id)
		if !exists {
			return nil, false
		}
		return s.scratch.entryValue(&e), true
	case p.kind == partRecord:
		r := s.producers.find(p.producer).record(p.number)
		if r == nil {
			return nil, false
		}
		return s.scratch.recordValue(r), true
	}
	g := s.groups.find(p.group)
	switch {
	case g == nil:
	case p.subkind == groupState:
		return s.scratch.groupValue(g), true
	case p.subkind == groupConsumer:
		if c := g.consumer(p.consumer); c != nil {
			return s.scratch.consumerValue(c), true
		}
	default:
		if d := g.pending.get(p.id); d != nil {
			return s.scratch.pendingValue(g, d), true
		}
	}
	return nil, false
}

// Parts implements keyspace.OrderedObject.
func (s *Stream) Parts(from []byte, f func(name, val []byte) bool) {
	p, _ := parsePart(from)
	more := true
	if p.kind == partState {
		more = f(stateName, s.scratch.stateValue(&s.state))
	}
	if p.kind <= partEntry {
		s.entries.each(p.id, maxID, false, func(e *Entry) bool {
			more = more && f(s.scratch.entryName(e.ID), s.scratch.entryValue(e))
			return more
		})
	}
	if p.kind <= partGroup {
		i, _ := s.groups.search(p.group)
		for ; more && i < len(s.groups); i++ {
			if string(p.group) != s.groups[i].name {
				p = part{}
			}
			more = s.groupParts(s.groups[i], &p, f)
		}
	}
	if more {
		s.recordParts(&p, f)
	}
}

// recordParts calls f with the records of the producers, starting at p.
func (s *Stream) recordParts(p *part, f func(name, val []byte) bool) {
	i, _ := s.producers.search(p.producer)
	for _, pr := range s.producers.list[i:] {
		first := 0
		if pr.name == string(p.producer) {
			first, _ = pr.search(p.number)
		}
		for _, r := range pr.records[first:] {
			if !f(s.scratch.recordName([]byte(pr.name), r.number), s.scratch.recordValue(&r)) {
				return
			}
		}
	}
}

// groupParts calls f with the parts of a group, starting at p.
func (s *Stream) groupParts(g *group, p *part, f func(name, val []byte) bool) bool {
	if p.subkind == groupState && !f(s.scratch.groupName([]byte(g.name)), s.scratch.groupValue(g)) {
		return false
	}
	if p.subkind <= groupConsumer {
		i, _ := g.consumerAt(p.consumer)
		for _, c := range g.consumers[i:] {
			if !f(s.scratch.consumerName(g, []byte(c.name)), s.scratch.consumerValue(c)) {
				return false
			}
		}
	}
	pos, _ := g.pending.seek(p.id)
	for i := g.pending.at(pos); i != nil; i = g.pending.at(pos) {
		if !f(s.scratch.pendingName(g, i.id), s.scratch.pendingValue(g, &i.val)) {
			return false
		}
		pos = g.pending.after(pos)
	}
	return true
}

// valueReader decodes the value of a part, which may be malformed.
type valueReader struct {
	rest      []byte
	malformed bool
}

func (v *valueReader) number() uint64 {
	n, size := binary.Uvarint(v.rest)
	if size <= 0 {
		v.malformed, v.rest = true, nil
		return 0
	}
	v.rest = v.rest[size:]
	return n
}

func (v *valueReader) text() []byte {
	n := v.number()
	if n > uint64(len(v.rest)) {
		v.malformed, v.rest = true, nil
		return nil
	}
	text := v.rest[:n:n]
	v.rest = v.rest[n:]
	return text
}

// Put implements keyspace.NamedObject.
func (s *Stream) Put(name, val []byte) bool {
	p, ok := parsePart(name)
	if !ok {
		return false
	}
	v := valueReader{rest: val}
	switch p.kind {
	case partState:
		newState := state{
			last: ID{v.number(), v.number()}, deleted: ID{v.number(), v.number()}, added: int64(v.number()),
			dedup: dedupState{int64(v.number()), int64(v.number()), int64(v.number()), int64(v.number())},
		}
		if !v.complete() {
			return false
		}
		s.setState(newState)
		return true
	case partEntry:
		return s.putEntry(p.id, &v)
	case partRecord:
		entry := ID{v.number(), v.number()}
		if !v.malformed {
			s.putRecord(p.producer, iidRecord{number: p.number, iid: string(v.rest), entry: entry})
		}
		return !v.malformed
	}
	return s.putGroup(&p, &v)
}

// complete reports whether the value was well-formed and has been read to its end.
func (v *valueReader) complete() bool { return !v.malformed && len(v.rest) == 0 }

// DecodingBytes implements keyspace.DecodingObject. An entry needs a slice for each of its fields and values.
func (*Stream) DecodingBytes(name, val []byte) int64 {
	if len(name) == 0 || name[0] != partEntry {
		return 0
	}
	return int64(countTexts(val)) * int64(unsafe.Sizeof(val))
}

func countTexts(val []byte) (n int) {
	for v := (valueReader{rest: val}); len(v.rest) > 0; n++ {
		v.text()
	}
	return n
}

func (s *Stream) putEntry(id ID, v *valueReader) bool {
	pairs := make([][]byte, 0, 16)
	if len(v.rest) > maxNode { // Appending to a long list would allocate several times its size.
		pairs = slices.Grow(pairs, countTexts(v.rest)+1)
	}
	for len(v.rest) > 0 {
		pairs = append(pairs, v.text(), v.text())
	}
	if v.malformed {
		return false
	}
	if _, exists := s.entries.get(id); exists {
		s.remove(id)
	}
	s.ks.WillSetPart(s, s.scratch.entryName(id))
	s.entries.put(id, pairs, defaultLimits.full)
	s.charge()
	return true
}

// putGroup sets a group, a consumer or a pending entry. If the part refers to a missing group or consumer, putGroup
// creates a placeholder, which a later Put fills in.
func (s *Stream) putGroup(p *part, v *valueReader) bool {
	switch p.subkind {
	case groupState:
		last, entriesRead := ID{v.number(), v.number()}, int64(v.number())-1
		if v.complete() {
			s.setGroup(p.group, last, entriesRead)
		}
	case groupConsumer:
		if times := (activity{int64(v.number()), int64(v.number()) - 1}); v.complete() {
			s.setConsumer(s.ensureGroup(p.group), p.consumer, times)
		}
	default:
		s.putPending(p, v)
	}
	return v.complete()
}

func (s *Stream) putPending(p *part, v *valueReader) {
	d := delivery{time: int64(v.number()), count: int64(v.number()), order: v.number(), consumerNum: noConsumer}
	var consumerName []byte
	hasConsumer := len(v.rest) > 0
	if hasConsumer {
		consumerName = slices.Clone(v.text())
	}
	if !v.complete() {
		return
	}
	g := s.ensureGroup(p.group)
	if hasConsumer {
		c := g.consumer(consumerName)
		if c == nil {
			c = s.setConsumer(g, consumerName, activity{})
		}
		d.consumerNum = c.number
	}
	s.setDelivery(g, p.id, d)
}

func (s *Stream) ensureGroup(name []byte) *group {
	if g := s.groups.find(name); g != nil {
		return g
	}
	return s.setGroup(name, ID{}, unknown)
}

// Drop implements keyspace.NamedObject.
func (s *Stream) Drop(name []byte) {
	p, ok := parsePart(name)
	if !ok || p.kind == partState {
		return
	}
	if p.kind == partEntry {
		if _, exists := s.entries.get(p.id); exists {
			s.remove(p.id)
		}
		return
	}
	if p.kind == partRecord {
		if s.producers.find(p.producer).record(p.number) != nil {
			s.dropRecord(p.producer, p.number)
		}
		return
	}
	g := s.groups.find(p.group)
	switch {
	case g == nil:
	case p.subkind == groupState:
		s.destroyGroup(g)
	case p.subkind == groupConsumer:
		if c := g.consumer(p.consumer); c != nil {
			s.removeConsumer(g, c)
		}
	case g.pending.get(p.id) != nil:
		s.acknowledge(g, p.id)
	}
}
