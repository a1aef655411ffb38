package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
)

// Estimates of the working memory for each element, apart from its text. See saga.Tx.Reserve.
const (
	sortElementBytes = 48 // its offset in a growing list, and two sortItems
	sortWeightBytes  = 24 // the slice that refers to a weight
	sortKeyBytes     = 24 // the positions of a key that is looked up, and of its value
	zsetElementBytes = 56 // a zsetElement, half of another for sorting, and a counter
	bucketBytes      = 8
)

// reserveText accounts for n bytes of elements that a program keeps, and for one copy, which is made first when their
// buffer grows and later for the result.
func reserveText(t *saga.Tx, n int) { t.Reserve(engine.BufferCopies * n) }

// fetchInputs runs steps whose replies the program keeps.
func fetchInputs(t *saga.Tx, steps []saga.Step) {
	t.Do(steps)
	for i := range steps {
		reserveText(t, len(steps[i].Reply))
	}
}

// fetchInput is fetchInputs for one step.
func fetchInput(t *saga.Tx, name string, args ...[]byte) []byte {
	resp := t.DoOne(t.Find(name), args...)
	reserveText(t, len(resp))
	return resp
}

// peakText accounts for a buffer that is reused, or whose size is estimated at first. It is the greatest size so far.
type peakText int

func (p *peakText) reserve(t *saga.Tx, size int) {
	if size > int(*p) {
		reserveText(t, size-int(*p))
		*p = peakText(size)
	}
}
