package index

import "unsafe"

// These estimates include the unused capacity of slices and trees. TestMemoryEstimates compares them with the heap.
const (
	postingBytes     = 5
	numberTreeBytes  = 28
	termBytes        = int(unsafe.Sizeof(term{})) + 48 // without the key
	stringSlackBytes = 4
	mapBytes         = 160
	mapElementBytes  = 32
)

// A record does not know how many entries will share each of its terms, so it assumes these numbers.
const (
	entriesPerWord = 16
	entriesPerTag  = 2
	// maxSharedBytes is the size above which a term is assumed to be unique.
	maxSharedBytes = 24
)

func sliceBytes[T any](s []T) int { return len(s) * int(unsafe.Sizeof(s[0])) }

func (e *entry) entryBytes() int {
	bytes := int(unsafe.Sizeof(*e)) + len(e.key) + stringSlackBytes + sliceBytes(e.tokens)
	if e.extras != &noExtras {
		bytes += int(unsafe.Sizeof(*e.extras)) + len(e.payload)
	}
	if e.firstExpiry() != 0 {
		bytes += numberTreeBytes
	}
	if e.fieldExpiries != nil {
		bytes += mapBytes + len(e.fieldExpiries)*mapElementBytes
	}
	return bytes
}

func (e *entry) columnBytes() int {
	bytes := sliceBytes(e.numbers) + sliceBytes(e.texts)
	for _, t := range e.texts {
		bytes += len(t.text) + stringSlackBytes
	}
	return bytes
}

// MemBytes estimates the memory that the record's entry will take, with its share of the index's structures.
func (r *Record) MemBytes() int {
	bytes := r.entryBytes() + r.columnBytes() + len(r.numbers)*numberTreeBytes + r.vectors.memBytes
	for _, key := range r.terms {
		sharers := entriesPerTag
		if len(key) > maxSharedBytes {
			sharers = 1
		} else if isWordOrStem(key) {
			sharers = entriesPerWord
		}
		bytes += postingBytes + (termBytes+len(key))/sharers
	}
	return bytes
}

// countEntry adds an entry if sign is 1, and subtracts it if sign is -1.
func (s *Size) countEntry(e *entry, sign int) {
	s.Entries += sign
	s.EntryBytes += sign * e.entryBytes()
	s.ColumnBytes += sign * e.columnBytes()
	s.Postings += sign * len(e.numbers)
	s.PostingBytes += sign * len(e.numbers) * numberTreeBytes
	for _, tokens := range e.distinctTerms() {
		s.Postings += sign
		s.PostingBytes += sign * postingBytes
		if tokens[0].position() > 0 {
			s.Positions += sign * len(tokens)
		}
	}
}

func (s *Size) countTerm(key string, sign int) {
	s.TermBytes += sign * (termBytes + len(key))
	if isWordOrStem(key) {
		s.Terms += sign
	}
}
