package sample

import (
	"math"

	"github.com/troupedb/troupe/shard/data/rng"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

const (
	// MaxDraws bounds a negative count: about a second of the shard's time.
	MaxDraws = 1 << 24
	// drawFactor: when fewer than one in drawFactor elements are wanted, drawing
	// until they are distinct costs less than a walk over all.
	drawFactor = 3
)

// errCountRange is the answer to a count whose negation would overflow.
const errCountRange reply.Error = "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807"

// Count reads argument i as a number of random elements, which are distinct
// unless it was negative, or writes the error.
func Count(c *engine.Ctx, i int) (n int64, distinct, ok bool) {
	n, ok = c.Int(i)
	switch {
	case !ok:
		return 0, false, false
	case n == math.MinInt64:
		c.Out.Error(errCountRange)
		return 0, false, false
	case n < 0:
		return -n, false, true
	}
	return n, true, true
}

// Limit counts down draws with repetition.
type Draws struct {
	out  *reply.Writer
	left int
}

// drawAsReads is how many elements are read in sequence in the time that a draw from a listpack takes.
const drawCost = 16

// Start returns the Limit for n draws, or for the part of them that c.Slice asks for. If ok is false, the command must
// return: either the error has been written, or it takes too long for an event loop and runs again in slices. The
// caller writes the header of the reply only if c.Slice.Begins.
func Start(c *engine.Ctx, n int64) (l Draws, ok bool) {
	if n > MaxDraws {
		c.Out.Error(reply.ErrOutOfRange)
		return l, false
	}
	if c.ExceedsBudget(int(n) * drawCost) {
		return l, false
	}
	_, count := c.Slice.Window(int(n))
	return Draws{out: c.Out, left: count}, true
}

// Next reports whether another element should be drawn.
func (l *Draws) Next() bool {
	l.left--
	return l.left >= 0 && !l.out.Exceeded()
}

// Few tells whether n distinct elements of size are better drawn than chosen by
// a walk.
func PreferDraws(n, size int) bool { return n <= size/drawFactor }

// Chooser picks elements in one walk over a collection.
type Chooser struct {
	rand       *rng.Rand
	left, need int
}

// Choose returns the Chooser of n elements of size, n ≤ size.
func Choose(r *rng.Rand, n, size int) Chooser { return Chooser{rand: r, left: size, need: n} }

// Take tells whether the walk's next element is one of the chosen.
func (c *Chooser) Select() bool {
	if c.need == 0 {
		return false
	}
	selected := c.rand.Intn(c.left) < c.need
	c.left--
	if selected {
		c.need--
	}
	return selected
}
