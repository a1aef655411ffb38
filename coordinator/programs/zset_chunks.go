package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/set"
	"github.com/troupedb/troupe/shard/types/zset"
)

// This file reads and stores large sorted sets in chunks. See saga.ChunkLimits.

// readZset returns n elements of a sorted set, starting at rank first, as an encoded array of members and scores.
func readZset(t *saga.Tx, key []byte, first, n int) []byte {
	var text peakText
	text.reserve(t, n*typicalEntryBytes)
	b := set.NewBuilder(make([]byte, 0, n*typicalEntryBytes), 2*n)
	for limit := num.AppendInt(nil, int64(t.Env().Chunks.PerStep)); b.Len < 2*n; {
		got, entries := zset.ParseChunk(
			runTransient(t, zset.ChunkStep, nil, key, num.AppendInt(nil, int64(first+b.Len/2)), limit))
		text.reserve(t, len(b.Bytes())+len(entries))
		b.AddAll(2*got, entries)
	}
	return b.End('*')
}

// typicalEntryBytes is the estimated size of a member and its score in a reply.
const typicalEntryBytes = 30

// readZsetsInChunks does the work of zsetQuery.readAll in chunks.
func readZsetsInChunks(t *saga.Tx, inputs []zsetInput) {
	for i := range inputs {
		switch in := &inputs[i]; {
		case !in.needsFetch():
		case in.isSet:
			in.entries = readSet(t, in.key, int(in.size))
		default:
			in.entries = readZset(t, in.key, 0, int(in.size))
		}
	}
}

// lookUpInChunks looks up elements on the input's shard in chunks, and calls f for each one that the input contains.
func (in *zsetInput) lookUpInChunks(t *saga.Tx, elements []zsetElement, f matchFunc) {
	from := t.Mark()
	eachChunk(t, elements, func(first int, chunk []zsetElement) {
		step := []saga.Step{in.lookUpStep(t, chunk)}
		t.Do(step)
		in.eachScore(step[0].Reply, first, f)
		t.DropReplies(from)
	})
}

// storeZsetInChunks stores elements at key as a sorted set, one chunk per step.
func storeZsetInChunks(t *saga.Tx, key []byte, event string, elements []zsetElement) {
	eachChunk(t, elements, func(first int, chunk []zsetElement) {
		if first == 0 {
			runTransient(t, "~zstore", nil, key, []byte(event), encodeElements(chunk))
			return
		}
		runTransient(t, zset.ExtendStep, nil, key, encodeElements(chunk))
	})
}

// eachChunk splits elements into chunks and calls f with each chunk and the index of its first element.
func eachChunk(t *saga.Tx, elements []zsetElement, f func(first int, chunk []zsetElement)) {
	for first := 0; first < len(elements); {
		end, bytes := first, 0
		for end < min(first+t.Env().Chunks.PerStep, len(elements)) && bytes < maxChunkBytes {
			bytes += len(elements[end].member)
			end++
		}
		f(first, elements[first:end])
		first = end
	}
}

// selectRangeEntries returns the encoded elements that ZRANGESTORE selects from its source, or an error reply.
func selectRangeEntries(t *saga.Tx) []byte {
	args := append([][]byte{nil, t.Args[2], num.AppendInt(nil, int64(t.Env().Chunks.MaxInline))}, t.Args[3:]...)
	resp := fetchInput(t, zset.SelectSmallStep, args...)
	v, rest := reply.Parse(resp)
	if v.Len != 2 || rest[0] != ':' {
		return resp
	}
	// The range is large, so the step returned only its first rank and its length.
	first, rest := reply.Parse(rest)
	n, _ := reply.Parse(rest)
	t.Mode().RestartIfLarge(int(n.Int))
	return readZset(t, t.Args[2], int(first.Int), int(n.Int))
}
