package sample

import (
	"math"

	"github.com/troupedb/troupe/shard/data/rng"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

const (
	// MaxDraws limits the magnitude of a negative count. This many draws take about one second of a shard's time.
	MaxDraws = 1 << 24
	// drawFactor is the threshold for PreferDraws. If at most 1/drawFactor of the elements are wanted, drawing until
	// there are enough distinct ones is cheaper than a full pass.
	drawFactor = 3
)

// errCountRange is the reply to a count whose negation would overflow.
const errCountRange reply.Error = "ERR value is out of range, value must between -9223372036854775807 and " +
	"9223372036854775807"

// ParseCount parses argument i as a number of random elements. A negative argument allows repeats, so ParseCount
// returns its absolute value and sets distinct to false. On failure it writes the error reply.
func ParseCount(c *engine.Ctx, i int) (n int64, distinct, ok bool) {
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

// Draws counts down the remaining draws with repetition.
type Draws struct {
	out       *reply.Writer
	remaining int
}

// drawCost is the cost of one random draw from a listpack, measured in sequential element reads.
const drawCost = 16

// Start prepares n draws with repetition. If the command runs in chunks, the result covers only the chunk that c.Slice
// selects, and the caller must write the reply header only for the first chunk.
//
// If ok is false, the command must return. Either an error reply was written, or the command is too slow for an event
// loop and will be rerun in chunks.
func Start(c *engine.Ctx, n int64) (d Draws, ok bool) {
	if n > MaxDraws {
		c.Out.Error(reply.ErrOutOfRange)
		return d, false
	}
	if c.ExceedsBudget(int(n) * drawCost) {
		return d, false
	}
	_, count := c.Slice.Window(int(n))
	return Draws{out: c.Out, remaining: count}, true
}

// ExceedsBudget is engine.Ctx.ExceedsBudget for selecting up to n distinct elements out of size.
func ExceedsBudget(c *engine.Ctx, n int64, size int) bool {
	return c.ExceedsBudget(int(min(n, int64(size))) * drawFactor)
}

// Next reports whether another element should be drawn.
func (d *Draws) Next() bool {
	d.remaining--
	return d.remaining >= 0 && !d.out.Exceeded()
}

// PreferDraws reports whether selecting n distinct elements out of size is cheaper with repeated draws than with a
// Chooser.
func PreferDraws(n, size int) bool { return n <= size/drawFactor }

// Chooser selects random elements in one pass over a collection.
type Chooser struct {
	rand              *rng.Rand
	remaining, needed int
}

// Choose returns a Chooser that selects n out of size elements. n must not exceed size.
func Choose(r *rng.Rand, n, size int) Chooser { return Chooser{rand: r, remaining: size, needed: n} }

// Select reports whether the next element of the pass is selected.
func (c *Chooser) Select() bool {
	if c.needed == 0 {
		return false
	}
	selected := c.rand.Intn(c.remaining) < c.needed
	c.remaining--
	if selected {
		c.needed--
	}
	return selected
}
