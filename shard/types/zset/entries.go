package zset

import (
	"encoding/binary"
	"iter"
)

// Entries holds elements in a single step argument, so that a large set needs no slice for each of them. An element
// consists of the length of its member as a uvarint, the member, and the score as written by AppendScore.
type Entries []byte

// MaxEntryOverhead is an upper bound on the size of an element in Entries, excluding the bytes of its member.
const MaxEntryOverhead = binary.MaxVarintLen32 + ScoreBytes

// Add appends an element.
func (e Entries) Add(member []byte, score float64) Entries {
	return AppendScore(append(binary.AppendUvarint(e, uint64(len(member))), member...), score)
}

// All iterates over the members and their scores. The members alias e.
func (e Entries) All() iter.Seq2[[]byte, float64] {
	return func(yield func([]byte, float64) bool) {
		for rest := e; len(rest) > 0; {
			n, start := binary.Uvarint(rest)
			end := start + int(n)
			if !yield(rest[start:end:end], ScoreOf(rest[end:])) {
				return
			}
			rest = rest[end+ScoreBytes:]
		}
	}
}
