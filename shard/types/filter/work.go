package filter

import (
	"math"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// Work is the number of probes that a command may still make. A probe tests one bit or one bucket. An item normally
// takes a few dozen, but a filter with extreme parameters can make each item take a million.
type Work int

// A command may make baseProbes probes, which take a fraction of a second, plus probesPerItem for each of its items.
const (
	baseProbes    = 1 << 25
	probesPerItem = 256
)

const errTooMuchWork reply.Error = "ERR this filter needs too much work for so many items; send fewer at a time" +
	reply.Undone

// NewWork returns the limit for a command with the given number of items.
func NewWork(items int) Work { return Work(baseProbes + items*probesPerItem) }

// NewWriteWork is like NewWork for a write. The writes of an upstream server have no limit, because they must have the
// same effect here.
func NewWriteWork(c *engine.Ctx, items int) Work {
	if c.Cfg.HasUpstream() {
		return math.MaxInt
	}
	return NewWork(items)
}

// AllowsItem reports whether the command may process another item. If not, it writes an error for EachItem.
func (w Work) AllowsItem(c *engine.Ctx) bool {
	if w < 0 {
		c.Out.Error(errTooMuchWork)
	}
	return w >= 0
}

// ChargeResize accounts for a change in the length of the filter, for which the journal and the log copy its key.
func (w *Work) ChargeResize(c *engine.Ctx) { *w -= Work(len(c.Key.Name)) }

// EachItem replies with an array of what process writes for each item, until it returns false. An error for a limit
// replaces the whole array, and ok is then false.
func EachItem(c *engine.Ctx, items [][]byte, process func(item []byte) (more bool)) (ok bool) {
	start, errs, n := len(c.Out.Buf), c.Out.Errs, 0
	for more := true; more && n < len(items); n++ {
		from := len(c.Out.Buf)
		more = process(items[n])
		if err := reply.LimitError(c.Out.Buf[from:]); err != "" {
			c.Out.Buf, c.Out.Errs = c.Out.Buf[:start], errs
			c.Out.Error(err)
			return false
		}
	}
	c.Out.ArrayAt(start, n)
	return true
}
