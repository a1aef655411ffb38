package timeseries

import (
	"math"

	"github.com/troupedb/troupe/shard/data/aggregate"
	"github.com/troupedb/troupe/shard/data/gorilla"
	"github.com/troupedb/troupe/shard/reply"
)

// WriteReduced writes the samples of a group: for each timestamp, the query's reducer applied to the sources' values.
// The sources are sorted by time, in descending order if reverse is set.
func (q *Query) WriteReduced(w *reply.Writer, sources [][]gorilla.Sample, reverse bool) {
	h := newSourceHeap(sources, reverse)
	start, n := len(w.Buf), 0
	for ; len(h.entries) > 0 && int64(n) < q.Range.Count && !w.Exceeded(); n++ {
		WriteSample(w, h.reduceNext(q.Reducer))
	}
	w.ArrayAt(start, n)
}

// sourceHeap is a binary heap of the sources that have samples left. It does not use container/heap, because it is
// adjusted once for each sample.
type sourceHeap struct {
	sources [][]gorilla.Sample
	entries []heapEntry
	sign    int64 // -1 for descending order, and otherwise 1
}

type heapEntry struct {
	key          int64 // the timestamp of the next sample, times the sign
	source, next int   // the position of that sample
}

func newSourceHeap(sources [][]gorilla.Sample, reverse bool) *sourceHeap {
	h := &sourceHeap{sources: sources, sign: 1}
	if reverse {
		h.sign = -1
	}
	for i, samples := range sources {
		if len(samples) > 0 {
			h.entries = append(h.entries, heapEntry{key: h.sign * samples[0].Time, source: i})
		}
	}
	for i := len(h.entries)/2 - 1; i >= 0; i-- {
		h.siftDown(i)
	}
	return h
}

// reduceNext removes the samples with the next timestamp, and combines them.
func (h *sourceHeap) reduceNext(reducer aggregate.Func) gorilla.Sample {
	key, a := h.entries[0].key, aggregate.Accumulator{Func: reducer}
	for len(h.entries) > 0 && h.entries[0].key == key {
		a.Add(h.pop())
	}
	if reducer == aggregate.Sum && a.Empty() { // Unlike an empty bucket, a timestamp with only NaNs has no sum.
		return gorilla.Sample{Time: h.sign * key, Value: math.NaN()}
	}
	return gorilla.Sample{Time: h.sign * key, Value: a.Result()}
}

// pop removes the next sample.
func (h *sourceHeap) pop() gorilla.Sample {
	top, last := &h.entries[0], len(h.entries)-1
	rest := h.sources[top.source][top.next:]
	if len(rest) > 1 {
		top.key, top.next = h.sign*rest[1].Time, top.next+1
	} else {
		*top, h.entries = h.entries[last], h.entries[:last]
	}
	h.siftDown(0)
	return rest[0]
}

func (h *sourceHeap) siftDown(i int) {
	e := h.entries
	for child := 2*i + 1; child < len(e); i, child = child, 2*child+1 {
		if child+1 < len(e) && e[child+1].key < e[child].key {
			child++
		}
		if e[i].key <= e[child].key {
			return
		}
		e[i], e[child] = e[child], e[i]
	}
}
