package programs

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/hash"
)

// sortLookup describes the key that a pattern derives from each element, and the hash fields to read from that key.
// Patterns that differ only in the field share one sortLookup.
type sortLookup struct {
	prefix, suffix []byte
	fields         [][]byte // nil if the keys hold strings
	offsets        []int    // offset of each element's fetched values, in element order
	// last locates the value returned most recently. Patterns request the fields of a key in order, so the search for
	// the next value continues from there.
	last struct{ i, nth, at int }
}

// sortLookupBytes is how many bytes of names and weights each lookup may use for free. Bytes beyond this allowance
// count toward the reply limit, because a long pattern or value can be repeated for any number of elements.
const sortLookupBytes = 128

// charge accounts for n lookups with the given total size, and aborts the command if the limit is exceeded.
func (s *sorter) charge(n, bytes int) {
	s.excess += max(0, bytes-n*sortLookupBytes)
	s.t.CheckReplyLimit(s.excess)
}

// valuesPerKey returns the number of values that are fetched for each key.
func (l *sortLookup) valuesPerKey() int { return max(1, len(l.fields)) }

// planLookups appends the lookups that the patterns need to plan, and links each pattern to its lookup. It returns the
// extended plan.
func planLookups(plan []*sortLookup, patterns []sortPattern) []*sortLookup {
	for i := range patterns {
		p := &patterns[i]
		if p.kind != patternKeys {
			continue
		}
		for _, l := range plan {
			if (l.fields == nil) == (p.field == nil) && bytes.Equal(l.prefix, p.prefix) &&
				bytes.Equal(l.suffix, p.suffix) {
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

// fetch runs the lookups in plan for n elements in one round.
func (s *sorter) fetch(plan []*sortLookup, n int, element func(i int) int) {
	if n == 0 {
		return
	}
	reads, scratch := make([]*multiKeyRead, len(plan)), []byte(nil)
	nameBytes := 0
	for i, l := range plan {
		size := len(l.prefix) + len(s.elements.Buf)/len(s.offsets) + len(l.suffix)
		nameBytes += n * size
		s.t.CheckReplyLimit(nameBytes)
		s.names.reserve(s.t, nameBytes+(i+1)*n*sortKeyBytes)
		patternBytes := len(l.prefix) + len(l.suffix)
		for _, field := range l.fields {
			patternBytes += len(field)
		}
		s.charge(n*l.valuesPerKey(), n*patternBytes)
		name := "~get"
		if l.fields != nil {
			name = hash.FieldsStep
		}
		read := newMultiKeyRead(s.t, name, n, size, l.fields...)
		for j := range n {
			scratch = read.add(s.t, scratch, l.prefix, s.text(element(j)), l.suffix)
		}
		reads[i] = read
	}
	s.found.Buf = s.found.Buf[:0]
	if s.alpha {
		s.found.Buf = nil // the weights from earlier rounds are still needed for comparisons
	}
	s.t.LimitReply(&s.found)
	runMultiKeyReads(s.t, &s.found, reads...)
	s.values.reserve(s.t, len(s.found.Buf))
	for i, l := range plan {
		l.offsets, l.last.i = slices.Grow(l.offsets[:0], n), -1
		for range n {
			l.offsets = append(l.offsets, reads[i].next(&s.found, l.valuesPerKey()))
		}
	}
}

// value returns the nth value fetched for element i, both raw and RESP-encoded. The raw value is nil if it does not
// exist.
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
