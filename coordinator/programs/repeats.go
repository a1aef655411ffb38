package programs

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/shard/reply"
)

// This file keeps a program from reading a large key many times when a request names that key many times.

// fewKeys is the largest number of keys for which comparing all pairs is cheaper than using a map.
const fewKeys = 16

// hasRepeats reports whether a key occurs more than once. It does not allocate if there are at most fewKeys keys.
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
func distinctKeys(keys [][]byte) [][]byte { return reduceRepeats(keys, once) }

// reduceRepeats returns keys in order, with a key that occurs n times reduced to its first keep(n) occurrences.
func reduceRepeats(keys [][]byte, keep func(n int) int) [][]byte {
	if !hasRepeats(keys) {
		return keys
	}
	remaining := countKeys(keys)
	for key, n := range remaining {
		remaining[key] = keep(n)
	}
	var kept [][]byte
	for _, key := range keys {
		if remaining[string(key)] > 0 {
			remaining[string(key)]--
			kept = append(kept, key)
		}
	}
	return kept
}

// A set operation has two strategies for each input after the first: look up the first input's members in it, or read
// it in full. A lookup sends the whole first input to the other input's shard, whereas a read costs only the size of
// the input being read.
const (
	// With at most fewLookups inputs, lookups are used regardless of their cost.
	fewLookups = 4
	// lookupBytesPerElement relates the two costs: looking up this many bytes costs as much as reading one element.
	lookupBytesPerElement = 256
)

// maxRepeatedElements limits the work that repeated input keys cause in ZUNION and ZINTER. The repeated inputs may have
// at most this many more elements than the distinct inputs. They cannot simply be dropped, because each occurrence
// contributes to the scores. Their members are not read again, so member length does not matter.
const maxRepeatedElements = 1 << 20

const errRepeatedInputs reply.Error = "ERR too many elements in repeated input keys" + reply.Undone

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

// scoreLog records the scores that the first occurrence of a repeated key contributes to the result. Each later
// occurrence replays them at its own position, because floating-point addition is not associative and so the input
// order matters.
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

// markRepeats marks each input whose key already occurred in an earlier input. All inputs with the same key share one
// scoreLog.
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
