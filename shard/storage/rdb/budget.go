package rdb

import "errors"

// A few bytes of input can expand to a large amount of memory. LZF data expands by a factor of up to 88, and a stream
// repeats its field names in every entry and a group's name in every pending entry. These factors multiply, so they are
// not limited separately. Instead, everything that a value expands to is charged to one budget.
const (
	// A RESTORE payload may expand to at most maxExpansion times its size plus freeExpansion bytes, regardless of the
	// available memory. Files are exempt, because a node must always be able to load a snapshot that it wrote.
	maxExpansion  = 512
	freeExpansion = 8 << 20

	// The estimated per-element memory overhead in a compact encoding and in a table.
	packedOverhead = 2
	tableOverhead  = 16
)

// ErrTooLarge is wrapped by the error for a value that needs more memory than the caller allows.
var ErrTooLarge = errors.New("the value does not fit within maxmemory")

var errExpansion = errors.New("the value expands to far more than its encoded size")

// budget tracks the memory cost of the value that is being read.
type budget struct {
	limit int64 // maximum bytes of memory for one value; 0 means no limit
	// atomic is set if the value is written in one transaction. The transaction keeps the expanded form in memory until
	// it commits. This applies to RESTORE payloads, so the flag also enables maxExpansion.
	atomic   bool
	start    int64 // the offset of the value in the input
	expanded int64 // bytes produced so far
	stored   int64 // the estimated memory of the value in a keyspace
}

// resetBudget starts accounting for the next value.
func (s *source) resetBudget() { s.budget.start, s.budget.expanded, s.budget.stored = s.offset(), 0, 0 }

// charge adds to the current value's cost and reports whether reading may continue. expanded is the number of bytes
// decoded, and stored is their estimated memory in a keyspace.
func (s *source) charge(expanded, stored int) bool {
	b := &s.budget
	if b.atomic {
		stored = max(stored, expanded)
	}
	b.expanded += int64(expanded)
	b.stored += int64(stored)
	if b.atomic && b.expanded > freeExpansion+maxExpansion*(s.offset()-b.start) {
		s.fail("%w", errExpansion)
	}
	return s.checkFits(0)
}

// checkFits reports whether the budget allows n more temporary bytes. If it does not, reading fails.
func (s *source) checkFits(n int) bool {
	if b := &s.budget; b.limit > 0 && b.stored+int64(n) > b.limit {
		s.fail("%w", ErrTooLarge)
	}
	return s.err == nil
}
