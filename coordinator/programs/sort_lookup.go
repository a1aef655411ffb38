package programs

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/hash"
)

// lookup is the keys that patterns make of elements, one of each, and the fields that are
// wanted of them: patterns that differ in the field only share it.
type sortLookup struct {
	prefix, suffix []byte
	fields         [][]byte // nil: the keys are strings'
	offsets        []int    // where what was found begins, in the order of the elements
	// last is the value that was returned last. Patterns ask for the fields of a key in order, so the search for the
	// next one continues from there.
	last struct{ i, nth, at int }
}

// sortLookupBytes is how many bytes the names and the weight of one lookup may have for free. A long pattern or value can
// be repeated for any number of elements, so all bytes beyond that count toward the reply limit together.
const sortLookupBytes = 128

// charge accounts for n lookups that take so many bytes together, and aborts the command if it exceeds the limit.
func (s *sorter) charge(n, bytes int) {
	s.excess += max(0, bytes-n*sortLookupBytes)
	s.t.Require(s.excess)
}

// each returns how many values there are for a key.
func (l *sortLookup) valuesPerKey() int { return max(1, len(l.fields)) }

// lookups adds to looks what patterns need, and tells them where it is.
func planLookups(plan []*sortLookup, patterns []sortPattern) []*sortLookup {
	for i := range patterns {
		p := &patterns[i]
		if p.kind != patternKeys {
			continue
		}
		for _, l := range plan {
			if (l.fields == nil) == (p.field == nil) && bytes.Equal(l.prefix, p.prefix) && bytes.Equal(l.suffix, p.suffix) {
				p.lookup = l
			}
		}
		if p.lookup == nil {
			p.lookup = &sortLookup{prefix: p.prefix, suffix: p.suffix}
			plan = append(plan, p.lookup)
		}
		if p.field != nil {
			p.fieldIndex = len(p.lookup.fields)
			p.lookup.fields = append(p.lookup.fields, p.field)
		}
	}
	return plan
}

// look reads what looks ask for of n elements, in one round.
func (s *sorter) fetch(plan []*sortLookup, n int, element func(i int) int) {
	if n == 0 {
		return
	}
	reads, scratch := make([]*multiKeyRead, len(plan)), []byte(nil)
	names := 0
	for i, l := range plan {
		size := len(l.prefix) + len(s.elements.Buf)/len(s.offsets) + len(l.suffix)
		names += n * size
		s.t.Require(names)
		patternBytes := len(l.prefix) + len(l.suffix)
		for _, field := range l.fields {
			patternBytes += len(field)
		}
		s.charge(n*l.valuesPerKey(), n*patternBytes)
		name := "~get"
		if l.fields != nil {
			name = hash.FieldsStep
		}
		b := newMultiKeyRead(s.t, name, n, size, l.fields...)
		for j := range n {
			scratch = b.add(s.t, scratch, l.prefix, s.text(element(j)), l.suffix)
		}
		reads[i] = b
	}
	if s.found.Buf = s.found.Buf[:0]; s.alpha {
		s.found.Buf = nil // texts of earlier rounds are still to be compared
	}
	s.found.Limit(s.t.ReplyLimit())
	runMultiKeyReads(s.t, &s.found, reads...)
	for i, l := range plan {
		l.offsets, l.last.i = slices.Grow(l.offsets[:0], n), -1
		for range n {
			l.offsets = append(l.offsets, reads[i].next(&s.found, l.valuesPerKey()))
		}
	}
}

// value returns value nth of those that were found for the element at place i of the
// list, and how it is encoded; nil if there is none.
func (l *sortLookup) value(found *reply.Writer, i, nth int) (text, encoded []byte) {
	if l.last.i != i || l.last.nth > nth {
		l.last.i, l.last.nth, l.last.at = i, 0, l.offsets[i]
	}
	for ; l.last.nth < nth; l.last.nth++ {
		_, size := reply.Bulk(found.Buf[l.last.at:])
		l.last.at += size
	}
	return bulkAt(found, l.last.at)
}
