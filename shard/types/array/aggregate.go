package array

import (
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

// aggregate computes a numeric operation of AROP. As in Redis, SUM, MIN and MAX use long doubles, so a sum depends on
// the order of the elements. A long double holds every int64 exactly, so the much faster integer arithmetic gives the
// same result until a fraction or an overflow occurs.
type aggregate struct {
	op      operation
	found   bool // some element has been a number
	integer int64
	isLong  bool // the result is in long instead of integer
	long    num.LongDouble
	isNaN   bool
}

func (g *aggregate) isBitwise() bool { return g.op == opAnd || g.op == opOr || g.op == opXor }

// add includes an element if it is a number. Its signature suits sparse.Array.Each.
func (g *aggregate) add(_ uint64, val []byte) bool {
	n, isInt := parseShortDigits(val)
	if !isInt {
		n, isInt = num.ParseInt(val)
	}
	if isInt {
		if g.isLong || !g.addInteger(n) {
			g.addLong(num.LongDoubleFromInt(n))
		}
		return true
	}
	switch v, isNumber := parseNumber(val); {
	case !isNumber:
	case !g.isBitwise():
		g.addLong(v)
	default: // A bitwise operation drops the fraction, and skips a number that is out of range.
		if n, fits := v.Int(); fits {
			g.addInteger(n)
		}
	}
	return true
}

// parseShortDigits parses a run of digits that cannot overflow. Unlike num.ParseInt, it can be inlined.
func parseShortDigits(val []byte) (n int64, ok bool) {
	const maxDigits = 18
	if len(val) > maxDigits {
		return 0, false
	}
	for _, b := range val {
		if b-'0' > 9 {
			return 0, false
		}
		n = n*10 + int64(b-'0')
	}
	return n, len(val) > 0
}

// addInteger includes n, unless the sum would overflow.
func (g *aggregate) addInteger(n int64) (ok bool) {
	if !g.found {
		g.integer, g.found = n, true
		return true
	}
	switch g.op {
	case opSum:
		if (g.integer+n > g.integer) != (n > 0) {
			return false
		}
		g.integer += n
	case opMin:
		g.integer = min(g.integer, n)
	case opMax:
		g.integer = max(g.integer, n)
	case opAnd:
		g.integer &= n
	case opOr:
		g.integer |= n
	default:
		g.integer ^= n
	}
	return true
}

func (g *aggregate) addLong(v num.LongDouble) {
	switch g.widen(); {
	case !g.found, g.op == opMin && v.Less(g.long), g.op == opMax && g.long.Less(v):
		g.long, g.found = v, true
	case g.op == opSum:
		g.isNaN = g.isNaN || v.IsInf() && g.long == v.Neg()
		g.long = g.long.Add(v)
	}
}

// widen switches to long doubles.
func (g *aggregate) widen() {
	if !g.isLong {
		g.long, g.isLong = num.LongDoubleFromInt(g.integer), true
	}
}

func (g *aggregate) write(w *reply.Writer) {
	switch {
	case !g.found:
		w.Null()
	case g.isBitwise():
		w.Int(g.integer)
	case g.isNaN:
		w.BulkString("nan")
	default:
		g.widen()
		w.Bulk(g.long.Append17(make([]byte, 0, numberBytes)))
	}
}
