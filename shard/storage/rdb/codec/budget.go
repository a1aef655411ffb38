package codec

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
	PackedOverhead = 2
	TableOverhead  = 16
)

// ErrTooLarge is wrapped by the error for a value that needs more memory than the caller allows.
var ErrTooLarge = errors.New("the value does not fit within maxmemory")

// ErrExpansion is wrapped by the error for a payload that exceeds maxExpansion.
var ErrExpansion = errors.New("the value expands to far more than its encoded size")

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

// ResetBudget starts accounting for the next value.
func (s *source) ResetBudget() { s.budget.start, s.budget.expanded, s.budget.stored = s.Offset(), 0, 0 }

// Stored returns the estimated memory of the current value in a keyspace, in bytes.
func (s *source) Stored() int64 { return s.budget.stored }

// Charge adds to the current value's cost and reports whether reading may continue. expanded is the number of bytes
// decoded, and stored is their estimated memory in a keyspace.
func (s *source) Charge(expanded, stored int) bool {
	b := &s.budget
	if b.atomic {
		stored = max(stored, expanded)
	}
	b.expanded += int64(expanded)
	b.stored += int64(stored)
	if b.atomic && b.expanded > freeExpansion+maxExpansion*(s.Offset()-b.start) {
		s.Fail("%w", ErrExpansion)
	}
	return s.CheckFits(0)
}

// CheckFits reports whether the budget allows n more temporary bytes. If it does not, reading fails.
func (s *source) CheckFits(n int) bool {
	if b := &s.budget; b.limit > 0 && b.stored+int64(n) > b.limit {
		s.Fail("%w", ErrTooLarge)
	}
	return s.err == nil
}
