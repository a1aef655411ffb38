package programs

import (
	"math"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/set"
	"github.com/troupedb/troupe/shard/types/zset"
)

// zsetElement is an element of an intermediate result. member aliases the reply of a step.
type zsetElement struct {
	member []byte
	score  float64
}

// zsetAlgebra implements ZUNION, ZINTER and ZDIFF, including their STORE and CARD forms.
func zsetAlgebra(t *saga.Tx, q zsetQuery) {
	if !q.parse(t) {
		return
	}
	if q.exceedsRepeatLimit() {
		t.Out.Error(errRepeatedInputs)
		return
	}
	if q.op != zsetDiff {
		q.sortInputs()
	}
	if q.card {
		t.Out.Int(q.interCard(t))
		return
	}
	var elements []zsetElement
	switch q.op {
	case zsetUnion:
		elements = q.union(t)
	case zsetInter:
		elements = q.inter(t)
	case zsetDiff:
		elements = q.diff(t)
	}
	sortByScore(elements)
	if q.stores() {
		storeZset(t, t.Args[1], t.Cmd.Name, elements)
		return
	}
	writeZset(t.Out, elements, q.withScores)
}

// writeZset replies with elements. With scores, the reply is a flat array in RESP2 and an array of pairs in RESP3.
func writeZset(out *reply.Writer, elements []zsetElement, withScores bool) {
	pairs := withScores && out.Resp3()
	n := len(elements)
	if withScores && !pairs {
		n *= 2
	}
	out.Array(n)
	for i := range elements {
		if pairs {
			out.Array(2)
		}
		out.Bulk(elements[i].member)
		if withScores {
			out.Double(elements[i].score)
		}
	}
}

// storeZset stores elements at key as a sorted set and replies with their number. The elements must be sorted and
// distinct.
func storeZset(t *saga.Tx, key []byte, event string, elements []zsetElement) {
	t.Out.Int(int64(len(elements)))
	if t.Mode().RestartIfLarge(len(elements)) {
		storeZsetInChunks(t, key, event, elements)
		return
	}
	steps := t.Steps(1)
	args := [][]byte{zstoreName, key, []byte(event), encodeElements(elements)}
	steps[0] = saga.Step{Cmd: t.Find("~zstore"), Args: args, Key: 1}
	t.DoAtPrepare(steps)
}

// encodeElements returns elements as the argument of a step that stores them.
func encodeElements(elements []zsetElement) zset.Entries {
	size := zset.MaxEntryOverhead * len(elements)
	for i := range elements {
		size += len(elements[i].member)
	}
	encoded := make(zset.Entries, 0, size)
	for i := range elements {
		encoded = encoded.Add(elements[i].member, elements[i].score)
	}
	return encoded
}

// readAll fetches the elements of all inputs that have not been fetched yet.
func (q *zsetQuery) readAll(t *saga.Tx, inputs []zsetInput) {
	size := 0
	for i := range inputs {
		if !inputs[i].repeat {
			size += int(inputs[i].size)
		}
	}
	t.Reserve(size * zsetElementBytes)
	if t.Mode().RestartIfLarge(size) {
		readZsetsInChunks(t, inputs)
		return
	}
	steps := t.Steps(len(inputs))[:0]
	for i := range inputs {
		in := &inputs[i]
		if !in.needsFetch() {
			continue
		}
		cmd, name := t.Find("~zentries"), zentriesName
		if in.isSet {
			cmd, name = t.Find("smembers"), smembersName
		}
		steps = append(steps, saga.Step{Cmd: cmd, Args: [][]byte{name, in.key}, Key: 1})
	}
	if len(steps) == 0 {
		return
	}
	fetchInputs(t, steps)
	for i := range inputs {
		if in := &inputs[i]; in.needsFetch() {
			in.entries, steps = steps[0].Reply, steps[1:]
		}
	}
}

// needsFetch reports whether the input's elements have yet to be read or looked up on its shard. Empty and repeated
// inputs never need that.
func (in *zsetInput) needsFetch() bool { return in.entries == nil && in.size > 0 && !in.repeat }

// readSmall fetches each input that is small enough for reading it to be cheaper than looking up all elements in it.
func (q *zsetQuery) readSmall(t *saga.Tx, inputs []zsetInput, elements []zsetElement) {
	if len(inputs) <= fewLookups {
		return
	}
	lookupBytes := int64(0)
	for i := range elements {
		lookupBytes += int64(len(elements[i].member))
	}
	var small []zsetInput
	var positions []int
	for i := range inputs {
		if in := &inputs[i]; in.needsFetch() && in.size*lookupBytesPerElement < lookupBytes {
			small, positions = append(small, *in), append(positions, i)
		}
	}
	q.readAll(t, small)
	for i, at := range positions {
		inputs[at] = small[i]
	}
}

// matchFunc is called for an element found in an input, with the element's index and its score in that input.
type matchFunc func(in *zsetInput, at int, score float64)

// match visits the inputs in order, and calls the function found for each element that an input contains. The elements
// must be distinct.
func (q *zsetQuery) match(t *saga.Tx, inputs []zsetInput, elements []zsetElement, found matchFunc) {
	q.readSmall(t, inputs, elements)
	// The work grows with the number of inputs, because every element is looked up in each of them.
	chunked := t.Mode().RestartIfLarge(len(elements) * max(1, len(inputs)/fewKeys))
	var replies [][]byte
	if !chunked {
		replies = q.lookUp(t, inputs, elements)
	}
	f := func(in *zsetInput, at int, score float64) {
		in.log.record(at, score)
		found(in, at, score)
	}
	var index elementIndex
	for i := range inputs {
		in := &inputs[i]
		if in.repeat {
			for _, s := range in.log.scores {
				found(in, s.index, s.score)
			}
			continue
		}
		if in.size == 0 {
			continue
		}
		if in.entries == nil && chunked {
			in.lookUpInChunks(t, elements, f)
			continue
		}
		if in.entries == nil {
			in.eachScore(replies[0], 0, f)
			replies = replies[1:]
			continue
		}
		if index.buckets == nil {
			index = newElementIndex(t, len(elements))
			for at := range elements {
				bucket, tag := index.find(elements, elements[at].member)
				*bucket = tag<<offsetBits | uint64(at+1)
			}
		}
		in.each(func(member []byte, score float64) {
			if bucket, _ := index.find(elements, member); *bucket != 0 {
				f(in, int(*bucket&(1<<offsetBits-1))-1, score)
			}
		})
	}
}

// lookUp looks up all elements in each input that has not been fetched, and returns one reply per such input.
func (q *zsetQuery) lookUp(t *saga.Tx, inputs []zsetInput, elements []zsetElement) (replies [][]byte) {
	steps := t.Steps(len(inputs))[:0]
	for i := range inputs {
		if !inputs[i].needsFetch() {
			continue
		}
		steps = append(steps, inputs[i].lookUpStep(t, elements))
	}
	if len(steps) > 0 {
		t.Do(steps)
	}
	for i := range steps {
		replies = append(replies, steps[i].Reply)
	}
	return replies
}

// lookUpStep returns the step that fetches the scores of elements from this input.
func (in *zsetInput) lookUpStep(t *saga.Tx, elements []zsetElement) saga.Step {
	cmd, name := t.Find("~zscores"), zscoresName
	if in.isSet {
		cmd, name = t.Find("smismember"), smismemberName
	}
	args := append(make([][]byte, 0, 2+len(elements)), name, in.key)
	for i := range elements {
		args = append(args, elements[i].member)
	}
	return saga.Step{Cmd: cmd, Args: args, Key: 1}
}

// appendElements appends the input's elements to dst with their weighted scores.
func (in *zsetInput) appendElements(dst []zsetElement) []zsetElement {
	dst = slices.Grow(dst, int(in.size))
	in.each(func(member []byte, score float64) {
		in.log.record(len(dst), score)
		dst = append(dst, zsetElement{member, in.weighted(score)})
	})
	return dst
}

// product multiplies a score by the input's weight. The result may be NaN.
func (in *zsetInput) product(score float64) float64 {
	if in.counted {
		return in.weight
	}
	return score * in.weight
}

// weighted multiplies a score by the input's weight. It returns 0 instead of NaN, which is the product of 0 and an
// infinity.
func (in *zsetInput) weighted(score float64) float64 {
	if score = in.product(score); math.IsNaN(score) {
		return 0
	}
	return score
}

// each calls f for every element that has been fetched.
func (in *zsetInput) each(f func(member []byte, score float64)) {
	r := set.Members(in.entries).Parse()
	for r.Remaining > 0 {
		member, _ := r.Next()
		score := 1.0
		if !in.isSet {
			text, _ := r.Next()
			score = zset.ScoreOf(text)
		}
		f(member, score)
	}
}

// eachScore calls f for each score in b, the reply to a step from lookUpStep. The step's elements start at index
// firstIndex.
func (in *zsetInput) eachScore(b []byte, firstIndex int, f matchFunc) {
	head, rest := reply.Parse(b)
	for at := range head.Len {
		var v reply.Value
		v, rest = reply.Parse(rest)
		switch {
		case in.isSet && v.Int == 1:
			f(in, firstIndex+at, 1)
		case !in.isSet && !v.Null():
			f(in, firstIndex+at, zset.ScoreOf(v.Bulk))
		}
	}
}

// Step names, preallocated for use as the first argument of a step.
var (
	zentriesName      = []byte("~zentries")
	zscoresName       = []byte("~zscores")
	zsmallEntriesName = []byte("~zsmallentries")
	zstoreName        = []byte("~zstore")
	smembersName      = []byte("SMEMBERS")
	smismemberName    = []byte("SMISMEMBER")
)
