package array

import (
	"bytes"
	"math"
	"strconv"

	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

const (
	errIndex reply.Error = "ERR invalid array index"
	errLimit reply.Error = "ERR LIMIT must be positive"
)

// parseUnsigned parses a number from 0 to 2^64-1. Like Redis, it accepts any other text that C's strtoull accepts, with
// leading spaces, a sign, leading zeros or a terminating NUL byte, unless the text is a negative int64.
func parseUnsigned(arg []byte) (n uint64, ok bool) {
	if signed, ok := num.ParseInt(arg); ok {
		return uint64(signed), signed >= 0
	}
	arg, _, _ = bytes.Cut(bytes.TrimLeft(arg, " \t\n\v\f\r"), []byte{0})
	arg, negative := bytes.CutPrefix(arg, []byte("-"))
	if !negative {
		arg = bytes.TrimPrefix(arg, []byte("+"))
	}
	digits := bytes.TrimLeft(arg, "0")
	if len(digits) == 0 || len(digits) > num.MaxIntLen {
		return 0, len(digits) == 0 && len(arg) > 0
	}
	n, err := strconv.ParseUint(string(digits), 10, 64)
	if negative {
		n = -n
	}
	return n, err == nil
}

// indexArg parses argument i as an index. On failure it writes the error.
func indexArg(c *engine.Ctx, i int) (index uint64, ok bool) {
	if index, ok = parseUnsigned(c.Args[i]); !ok || index > maxIndex {
		c.Out.Error(errIndex)
		return 0, false
	}
	return index, true
}

// smallIndexCount is the number of indexes for which a command has room on its stack.
const smallIndexCount = 16

// appendIndexArgs parses every step-th argument after the key as an index. On failure it writes the error.
func appendIndexArgs(dst []uint64, c *engine.Ctx, step int) (indexes []uint64, ok bool) {
	for i := 2; i < len(c.Args); i += step {
		index, ok := indexArg(c, i)
		if !ok {
			return nil, false
		}
		dst = append(dst, index)
	}
	return dst, true
}

// span is an inclusive range of indexes. It is descending if first is greater than last.
type span struct{ first, last uint64 }

func (s span) bounds() (lo, hi uint64) { return min(s.first, s.last), max(s.first, s.last) }

// distance returns the number of steps from the first index to the given one.
func (s span) distance(index uint64) uint64 { return max(s.first, index) - min(s.first, index) }

// spanArgs parses the two arguments after the key as a span. On failure it writes the error.
func spanArgs(c *engine.Ctx) (s span, ok bool) {
	if s.first, ok = indexArg(c, 2); ok {
		s.last, ok = indexArg(c, 3)
	}
	return s, ok
}

// limitArg parses argument i as the value of a LIMIT option. On failure it writes the error.
func limitArg(c *engine.Ctx, i int) (limit int, ok bool) {
	n, ok := c.Int(i)
	if ok && n <= 0 {
		c.Out.Error(errLimit)
	}
	return int(min(n, math.MaxInt)), ok && n > 0
}
