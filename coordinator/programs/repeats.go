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

// A set operation can either look up the members of its first input in each other input, or read the other inputs.
// Lookups send the first input again for every other input, whereas a read costs only the size of the input that is
// read.
const (
	// fewLookups is the number of inputs up to which lookups are used regardless of their cost.
	fewLookups = 4
	// lookupBytesPerElement is the number of looked-up bytes that costs as much as reading one element.
	lookupBytesPerElement = 256
)

// maxRepeatedElements is the number of scores that ZUNION and ZINTER may aggregate for repeated inputs, beyond the
// total size of the distinct inputs. Repeated inputs cannot be dropped, because each occurrence contributes to the
// scores. Their members are not read again, so member length does not matter.
const maxRepeatedElements = 1 << 20

const errRepeatedInputs reply.Error = "ERR too many elements in repeated input keys"

// exceedsRepeatLimit reports whether the inputs exceed maxRepeatedElements. Their sizes must already be known.
func (q *zsetQuery) exceedsRepeatLimit() bool {
	var repeated, distinct int64
	for i := range q.inputs {
		if in := &q.inputs[i]; in.repeat {
			repeated += in.size
		} else {
			distinct += in.size
		}
	}
	return repeated > distinct+maxRepeatedElements
}

// scoreLog records what the first occurrence of a repeated key contributes to the result, for the other occurrences to
// replay. Aggregating in the order of the inputs matters, because floating-point addition is not associative.
type scoreLog struct {
	size   int64 // the number of elements at the key
	scores []loggedScore
}

// loggedScore is an unweighted score and the position of its element in the result.
type loggedScore struct {
	index int
	score float64
}

// record adds a score. It does nothing if the log is nil.
func (l *scoreLog) record(at int, score float64) {
	if l != nil {
		l.scores = append(l.scores, loggedScore{at, score})
	}
}

// markRepeats marks every occurrence of a key but the first, and gives all occurrences of such a key one log.
func (q *zsetQuery) markRepeats() {
	first := map[string]*zsetInput{}
	for i := range q.inputs {
		in := &q.inputs[i]
		earlier := first[string(in.key)]
		if earlier == nil {
			first[string(in.key)] = in
			continue
		}
		if earlier.log == nil {
			earlier.log = &scoreLog{}
		}
		in.repeat, in.log = true, earlier.log
	}
}
