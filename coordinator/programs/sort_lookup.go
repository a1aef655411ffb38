package programs

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/shard/hash"
	"github.com/troupedb/troupe/shard/reply"
)

// lookup is the keys that patterns make of elements, one of each, and the fields that are
// wanted of them: patterns that differ in the field only share it.
type lookup struct {
	before, after []byte
	fields        [][]byte // nil: the keys are strings'
	at            []int    // where what was found begins, in the order of the elements
	// last is the value that was returned last. Patterns ask for the fields of a key in order, so the search for the
	// next one continues from there.
	last struct{ i, nth, at int }
}

// sortLookupBytes is how many bytes the names and the weight of one lookup may have for free. A long pattern or value can
// be repeated for any number of elements, so all bytes beyond that count toward the reply limit together.
const sortLookupBytes = 128

// charge accounts for n lookups that take so many bytes together, and aborts the command if it exceeds the limit.
func (s *sorting) charge(n, bytes int) {
	s.excess += max(0, bytes-n*sortLookupBytes)
	s.t.Require(s.excess)
}

// each returns how many values there are for a key.
func (l *lookup) each() int { return max(1, len(l.fields)) }

// lookups adds to looks what patterns need, and tells them where it is.
func lookups(looks []*lookup, patterns []sortPattern) []*lookup {
	for i := range patterns {
		p := &patterns[i]
		if p.kind != patternKeys {
			continue
		}
		for _, l := range looks {
			if (l.fields == nil) == (p.field == nil) && bytes.Equal(l.before, p.before) && bytes.Equal(l.after, p.after) {
				p.in = l
			}
		}
		if p.in == nil {
			p.in = &lookup{before: p.before, after: p.after}
			looks = append(looks, p.in)
		}
		if p.field != nil {
			p.nth = len(p.in.fields)
			p.in.fields = append(p.in.fields, p.field)
		}
	}
	return looks
}

// look reads what looks ask for of n elements, in one round.
func (s *sorting) look(looks []*lookup, n int, element func(i int) int) {
	if n == 0 {
		return
	}
	batches, scratch := make([]*batch, len(looks)), []byte(nil)
	names := 0
	for i, l := range looks {
		size := len(l.before) + len(s.elements.Buf)/len(s.at) + len(l.after)
		names += n * size
		s.t.Require(names)
		patternBytes := len(l.before) + len(l.after)
		for _, field := range l.fields {
			patternBytes += len(field)
		}
		s.charge(n*l.each(), n*patternBytes)
		name := "~get"
		if l.fields != nil {
			name = hash.FieldsStep
		}
		b := newBatch(s.t, name, n, size, l.fields...)
		for j := range n {
			scratch = b.add(s.t, scratch, l.before, s.text(element(j)), l.after)
		}
		batches[i] = b
	}
	if s.found.Buf = s.found.Buf[:0]; s.alpha {
		s.found.Buf = nil // texts of earlier rounds are still to be compared
	}
	s.found.Limit(s.t.ReplyLimit())
	readBatches(s.t, &s.found, batches...)
	for i, l := range looks {
		l.at, l.last.i = slices.Grow(l.at[:0], n), -1
		for range n {
			l.at = append(l.at, batches[i].next(&s.found, l.each()))
		}
	}
}

// value returns value nth of those that were found for the element at place i of the
// list, and how it is encoded; nil if there is none.
func (l *lookup) value(found *reply.Writer, i, nth int) (text, encoded []byte) {
	if l.last.i != i || l.last.nth > nth {
		l.last.i, l.last.nth, l.last.at = i, 0, l.at[i]
	}
	for ; l.last.nth < nth; l.last.nth++ {
		_, size := reply.Bulk(found.Buf[l.last.at:])
		l.last.at += size
	}
	return bulkAt(found, l.last.at)
}
