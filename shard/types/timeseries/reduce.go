package timeseries

import (
	"container/heap"
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/data/aggregate"
	"github.com/troupedb/troupe/shard/data/gorilla"
	"github.com/troupedb/troupe/shard/reply"
)

// WriteReduced writes the samples of a group: for each timestamp, the query's reducer applied to the sources' values.
// The sources are sorted by time, in descending order if reverse is set. It modifies the list of sources.
func (q *Query) WriteReduced(w *reply.Writer, sources [][]gorilla.Sample, reverse bool) {
	h := &sourceHeap{slices.DeleteFunc(sources, func(s []gorilla.Sample) bool { return len(s) == 0 }), reverse}
	heap.Init(h)
	start, n := len(w.Buf), 0
	for ; h.Len() > 0 && int64(n) < q.Range.Count && !w.Exceeded(); n++ {
		WriteSample(w, h.reduceNext(q.Reducer))
	}
	w.ArrayAt(start, n)
}

// sourceHeap orders lists of samples, none of which is empty, by their first timestamps.
type sourceHeap struct {
	sources [][]gorilla.Sample
	reverse bool
}

// reduceNext removes the samples with the next timestamp, and combines them.
func (h *sourceHeap) reduceNext(reducer aggregate.Func) gorilla.Sample {
	time, a := h.sources[0][0].Time, aggregate.Accumulator{Func: reducer}
	for h.Len() > 0 && h.sources[0][0].Time == time {
		a.Add(h.sources[0][0])
		if len(h.sources[0]) == 1 {
			heap.Pop(h)
		} else {
			h.sources[0] = h.sources[0][1:]
			heap.Fix(h, 0)
		}
	}
	if reducer == aggregate.Sum && a.Empty() { // Unlike an empty bucket, a timestamp with only NaNs has no sum.
		return gorilla.Sample{Time: time, Value: math.NaN()}
	}
	return gorilla.Sample{Time: time, Value: a.Result()}
}

func (h *sourceHeap) Len() int      { return len(h.sources) }
func (h *sourceHeap) Swap(i, j int) { h.sources[i], h.sources[j] = h.sources[j], h.sources[i] }
func (h *sourceHeap) Push(s any)    { h.sources = append(h.sources, s.([]gorilla.Sample)) }

func (h *sourceHeap) Less(i, j int) bool {
	if h.reverse {
		i, j = j, i
	}
	return h.sources[i][0].Time < h.sources[j][0].Time
}

func (h *sourceHeap) Pop() any {
	last := h.sources[h.Len()-1]
	h.sources = h.sources[:h.Len()-1]
	return last
}
