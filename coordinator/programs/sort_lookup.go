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
		name := "~get"
		if l.fields != nil {
			name = hash.Fields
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
		l.at = slices.Grow(l.at[:0], n)
		for range n {
			l.at = append(l.at, batches[i].next(&s.found, l.each()))
		}
	}
}

// value returns value nth of those that were found for the element at place i of the
// list, and how it is encoded; nil if there is none.
func (l *lookup) value(found *reply.Writer, i, nth int) (text, encoded []byte) {
	at := l.at[i]
	for ; nth > 0; nth-- {
		_, size := reply.Bulk(found.Buf[at:])
		at += size
	}
	return bulkAt(found, at)
}
