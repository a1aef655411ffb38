package programs

import (
	"cmp"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/geo"
	"github.com/troupedb/troupe/shard/types/zset"
)

// searchInChunks runs a search in chunks (see saga.ChunkLimits) and returns the elements to store, or writes the error.
// step and args are the same as for searchInOneStep.
func searchInChunks(t *saga.Tx, step string, args [][]byte) (elements []zsetElement, ok bool) {
	var found []zsetElement
	var distances []float64
	stepArgs := append([][]byte{nil, args[1], num.AppendInt(nil, int64(t.Env().Chunks.PerStep)), nil, []byte(step)},
		args[2:]...)
	for {
		step := []saga.Step{{Cmd: t.Find(geo.ChunkStep), Args: stepArgs, Key: 1}}
		t.DoIn(&reply.Writer{Proto: reply.RESP2}, step) // a fresh writer avoids growing one large buffer
		resp := step[0].Reply
		if resp[0] == '-' {
			v, _ := reply.Parse(resp)
			t.Out.Error(reply.Error(v.Bulk))
			return nil, false
		}
		chunk := geo.ParseChunk(resp)
		t.Reserve(len(resp))
		for rest := chunk.Found; len(rest) > 0; {
			t.Reserve(engine.BufferCopies * zsetElementBytes)
			var v [3]reply.Value
			for i := range v {
				v[i], rest = reply.Parse(rest)
			}
			found = append(found, zsetElement{v[0].Bulk, zset.ScoreOf(v[1].Bulk)})
			distances = append(distances, zset.ScoreOf(v[2].Bulk))
		}
		if chunk.Any && int64(len(found)) >= chunk.Count {
			return found[:chunk.Count], true
		}
		if chunk.Next != nil {
			t.Mode().RestartIfLarge(t.Env().Chunks.MaxInline + 1) // more than one chunk always counts as large
			stepArgs[3] = chunk.Next
			continue
		}
		if chunk.Any || chunk.Count == 0 || chunk.Count >= int64(len(found)) {
			return found, true
		}
		return closest(found, distances, int(chunk.Count), chunk.Farthest), true
	}
}

// closest returns the n nearest elements, or the n farthest if farthest is set.
func closest(found []zsetElement, distances []float64, n int, farthest bool) (elements []zsetElement) {
	order := make([]int, len(found))
	for i := range order {
		order[i] = i
	}
	order = geo.SortFirst(order, int64(n), func(a, b int) int {
		if farthest {
			a, b = b, a
		}
		return cmp.Compare(distances[a], distances[b])
	})
	for _, at := range order {
		elements = append(elements, found[at])
	}
	return elements
}
