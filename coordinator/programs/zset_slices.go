package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/set"
	"github.com/troupedb/troupe/shard/zset"
)

// Sorted sets in slices, see Slices.

// readZset appends n elements of a sorted set to dst, from a rank on.
func readZset(t *saga.Tx, key []byte, first, n int) []byte {
	all := set.NewBuilder(make([]byte, 0, n*entryBytes), 2*n)
	for most := num.AppendInt(nil, int64(t.Env().Slices.Slice)); all.Len < 2*n; {
		got, entries := zset.ParseChunk(brief(t, zset.ChunkStep, nil, key, num.AppendInt(nil, int64(first+all.Len/2)), most))
		all.AddAll(2*got, entries)
	}
	return all.End('*')
}

// entryBytes is about how many bytes an element has in a reply.
const entryBytes = 30

// readZsetSlices brings the elements of inputs.
func readZsetSlices(t *saga.Tx, inputs []zsetInput) {
	for i := range inputs {
		switch in := &inputs[i]; {
		case !in.remote():
		case in.plain:
			in.entries = readSet(t, in.key, int(in.size))
		default:
			in.entries = readZset(t, in.key, 0, int(in.size))
		}
	}
}

// lookUpSlices calls f for those of elements that the input has at its shard.
func (in *zsetInput) lookUpSlices(t *saga.Tx, elements []zsetElement, f matched) {
	from := t.Mark()
	eachSlice(t, elements, func(first int, slice []zsetElement) {
		step := []saga.Step{in.lookUp(t, slice)}
		t.Do(step)
		in.eachScore(step[0].Reply, first, f)
		t.Drop(from)
	})
}

// storeZsetSlices makes key a sorted set of elements.
func storeZsetSlices(t *saga.Tx, key []byte, event string, elements []zsetElement) {
	eachSlice(t, elements, func(first int, slice []zsetElement) {
		if first == 0 {
			brief(t, "~zstore", zsetArgs(slice, nil, key, []byte(event))...)
			return
		}
		brief(t, zset.ExtendStep, zsetArgs(slice, nil, key)...)
	})
}

// eachSlice calls f with elements slice by slice, and the place of each slice.
func eachSlice(t *saga.Tx, elements []zsetElement, f func(first int, slice []zsetElement)) {
	for first := 0; first < len(elements); {
		end, bytes := first, 0
		for end < min(first+t.Env().Slices.Slice, len(elements)) && bytes < sliceBytes {
			bytes += len(elements[end].member)
			end++
		}
		f(first, elements[first:end])
		first = end
	}
}

// chosenEntries returns what ZRANGESTORE selects in its source: an error or elements.
func chosenEntries(t *saga.Tx) []byte {
	args := append([][]byte{nil, t.Args[2], num.AppendInt(nil, int64(t.Env().Slices.Most))}, t.Args[3:]...)
	answer := t.Ask(t.Find(zset.SelectSmallStep), args...)
	v, rest := reply.Parse(answer)
	if v.Len != 2 || rest[0] != ':' {
		return answer
	}
	first, rest := reply.Parse(rest)
	n, _ := reply.Parse(rest)
	t.Way().Long(int(n.Int))
	return readZset(t, t.Args[2], int(first.Int), int(n.Int))
}
