package vectorset

import (
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/data/hnsw"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// A VSIM that is too slow for an event loop is run again in slices, between which the shard serves other clients; see
// engine.Slice. The key is locked against writes until the last slice. The state of the search is too large for a
// cursor, so it stays with the set. The cursor holds its serial number and the number of matches written so far.

const (
	// workStep is the work after which a search checks its budget. It takes about 0.2 ms.
	workStep = 4096
	// workPerElement converts engine.Slice.MaxElements to work.
	workPerElement = 4
	// maxSuspended limits the suspended searches of a set, because a client that gives up leaves its search behind. If
	// a search that has been dropped is resumed after all, it starts again and finishes in one slice.
	maxSuspended = 64

	writtenBits = 32
	maxSerial   = 1<<(63-writtenBits) - 1
)

// search is a VSIM in progress.
type search struct {
	similarity
	*hnsw.Search
	serial  uint64
	written int // the number of matches in the earlier slices
}

// suspendedSearches holds the searches of a set that wait for their next slice. Any change to the set drops them.
type suspendedSearches struct {
	searches   []*search // oldest first
	lastSerial uint64
}

// suspend keeps a search and returns the cursor of its next slice.
func (all *suspendedSearches) suspend(run *search) (cursor uint64) {
	if len(all.searches) == maxSuspended {
		all.searches = slices.Delete(all.searches, 0, 1)
	}
	all.lastSerial = all.lastSerial%maxSerial + 1
	run.serial, all.searches = all.lastSerial, append(all.searches, run)
	return run.serial<<writtenBits | uint64(run.written)
}

// resume removes and returns the search that a slice continues, or nil if there is none.
func (all *suspendedSearches) resume(slice *engine.Slice) *search {
	if slice.IsFirst() {
		return nil
	}
	for i, run := range all.searches {
		if run.serial == slice.From>>writtenBits {
			all.searches = slices.Delete(all.searches, i, i+1)
			return run
		}
	}
	return nil
}

// start begins the search. Outside of slices it also finishes it, unless the command is abandoned.
func (q *similarity) start(c *engine.Ctx, s *Set) {
	if q.Exact && c.ExceedsBudget(s.graph.Len()*s.graph.DistanceWork()) {
		return
	}
	run := &search{similarity: *q, Search: s.graph.Search(q.Query)}
	if c.Slice != nil && c.Slice.IsFirst() {
		run.advance(c, s)
		return
	}
	defer run.Close()
	for !run.Run(workStep) {
		if c.ExceedsBudget(run.Work()) {
			return
		}
	}
	if c.Slice != nil {
		run.written = int(uint32(c.Slice.From))
	}
	run.write(c.Out, s, math.MaxInt)
}

// advance does the work of one slice.
func (run *search) advance(c *engine.Ctx, s *Set) {
	if run.Run(c.Slice.MaxElements*workPerElement) && run.write(c.Out, s, c.Slice.MaxElements) {
		run.Close()
	} else {
		c.Slice.Next = s.suspended.suspend(run)
	}
}

// write adds up to n matches of a finished search to the reply, and reports whether the reply is complete.
func (run *search) write(w *reply.Writer, s *Set, n int) (complete bool) {
	if run.filter != nil && run.filter.Err() != nil {
		w.Error(filterError(run.filter.Err()))
		return true
	}
	matches := run.withinEpsilon(run.Results())
	if run.written == 0 {
		run.writeHeader(w, len(matches))
	}
	for ; n > 0 && run.written < len(matches) && !w.Exceeded(); n-- {
		m := matches[run.written]
		run.writeMatch(w, s.graph.Node(m.ID()), m.Distance())
		run.written++
	}
	return run.written == len(matches) || w.Exceeded()
}
