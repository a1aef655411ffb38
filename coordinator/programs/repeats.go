package programs

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/shard/reply"
)

// A request that names one large key many times must not make a program read that key many times.

// fewKeys is the number of keys up to which comparing all pairs is cheaper than a map.
const fewKeys = 16

// hasRepeats reports whether a key occurs more than once. It does not allocate for few keys.
func hasRepeats(keys [][]byte) bool {
	if len(keys) > fewKeys {
		return len(countKeys(keys)) < len(keys)
	}
	for i, key := range keys {
		if slices.ContainsFunc(keys[:i], func(earlier []byte) bool { return bytes.Equal(earlier, key) }) {
			return true
		}
	}
	return false
}

func countKeys(keys [][]byte) map[string]int {
	counts := make(map[string]int, len(keys))
	for _, key := range keys {
		counts[string(key)]++
	}
	return counts
}

// distinctKeys returns the first occurrence of each key, in order. It does not modify keys.
func distinctKeys(keys [][]byte) [][]byte { return reduceRepeats(keys, func(int) int { return 1 }) }

// reduceRepeats returns keys in order, with a key that occurs n times reduced to its first keep(n) occurrences.
func reduceRepeats(keys [][]byte, keep func(n int) int) [][]byte {
	if !hasRepeats(keys) {
		return keys
	}
	left := countKeys(keys)
	for key, n := range left {
		left[key] = keep(n)
	}
	var kept [][]byte
	for _, key := range keys {
		if left[string(key)] > 0 {
			left[string(key)]--
			kept = append(kept, key)
		}
	}
	return kept
}

// maxRepeatedElements is how many elements sorted set algebra may visit in repeated inputs, in addition to as many as
// the distinct inputs have. Repeated inputs cannot be dropped there, because each occurrence adds to the scores.
const maxRepeatedElements = 1 << 20

const errRepeatedInputs reply.Error = "ERR too many elements in repeated input keys"

// repeatsTooMuch reports whether the inputs, whose sizes are known, exceed maxRepeatedElements.
func (q *zsetQuery) repeatsTooMuch() bool {
	var total, distinct int64
	for i := range q.inputs {
		total += q.inputs[i].size
	}
	if total <= maxRepeatedElements {
		return false
	}
	seen := map[string]bool{}
	for i := range q.inputs {
		if in := &q.inputs[i]; !seen[string(in.key)] {
			seen[string(in.key)] = true
			distinct += in.size
		}
	}
	return total-distinct > distinct+maxRepeatedElements
}
