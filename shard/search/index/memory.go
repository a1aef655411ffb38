package index

import "unsafe"

// These estimates include the unused capacity of slices and trees. TestMemoryEstimates compares them with the heap.
const (
	postingBytes    = 5
	numberTreeBytes = 28
	termBytes       = int(unsafe.Sizeof(term{})) + 64 // without the key
	mapBytes        = 160
	mapElementBytes = 32
)

// expectedEntries guesses how many entries share a term, which a record cannot know. Long terms tend to be unique.
func expectedEntries(key string) int {
	const (
		longestSharedWord, entriesPerWord = 24, 16
		longestSharedTag, entriesPerTag   = 11, 4
	)
	switch {
	case isFromText(key) && len(key) <= longestSharedWord:
		return entriesPerWord
	case len(key) <= longestSharedTag:
		return entriesPerTag
	}
	return 1
}

// allocated rounds a size up to the granularity of Go's allocator.
func allocated(bytes int) int { return (bytes + 15) &^ 15 }

func sliceBytes[T any](s []T) int { return allocated(len(s) * int(unsafe.Sizeof(s[0]))) }

func (e *entry) entryBytes() int {
	bytes := int(unsafe.Sizeof(*e)) + allocated(len(e.key)) + sliceBytes(e.tokens)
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

func (e *entry) columnBytes() int { return sliceBytes(e.numbers) + allocated(len(e.texts)) }

// MemBytes estimates the memory that the record's entry will take, with its share of the index's structures.
func (r *Record) MemBytes() int {
	bytes := r.entryBytes() + r.columnBytes() + r.shapeBytes() + len(r.numbers)*numberTreeBytes + r.vectors.memBytes
	for _, key := range r.terms {
		bytes += postingBytes + (termBytes+len(key))/expectedEntries(key)
	}
	return bytes
}

// NewTermBytes is about how much MemBytes is too low if no other entry has any of the record's terms.
func (r *Record) NewTermBytes() int { return len(r.terms) * termBytes }

// countEntry adds an entry if sign is 1, and subtracts it if sign is -1.
func (s *Size) countEntry(e *entry, sign int) {
	s.Entries += sign
	s.EntryBytes += sign * e.entryBytes()
	s.ColumnBytes += sign * e.columnBytes()
	s.ShapeBytes += sign * e.shapeBytes()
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
	if isFromText(key) {
		s.Terms += sign
	}
}
