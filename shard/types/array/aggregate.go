package array

import (
	"encoding/binary"
	"slices"

	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/data/sparse"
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

// The sum of a block of integers that are each within ±maxSummand cannot overflow if it starts within ±maxPartialSum.
// The order of the additions does not matter then.
const (
	maxPartialSum = 1 << 62
	maxSummand    = maxPartialSum/sparse.MaxBlock - 1
)

// addBlock includes the numbers of a block. Its signature suits sparse.Array.EachBlock.
func (g *aggregate) addBlock(b sparse.Block) bool {
	var buf [sparse.MaxBlock]int64
	if !g.isLong && -maxPartialSum <= g.integer && g.integer <= maxPartialSum {
		if list := parseIntegers(b, &buf); len(list) > 0 {
			return g.addInteger(g.op.reduce(list))
		}
	}
	return b.Each(g.add)
}

// parseIntegers returns the values of a block if all of them are integers within ±maxSummand, and nil otherwise.
func parseIntegers(b sparse.Block, buf *[sparse.MaxBlock]int64) []int64 {
	values, ok := b.Values()
	if !ok {
		return nil
	}
	list := buf[:values.Len()]
	for i := range list {
		val := values.Next()
		if len(val) > 0 && len(val) <= 8 && cap(val) >= 8 {
			if list[i], ok = parseWord(binary.LittleEndian.Uint64(val[:8]), len(val)); ok {
				continue
			}
		}
		if list[i], ok = num.ParseInt(val); !ok || list[i] < -maxSummand || list[i] > maxSummand {
			return nil
		}
	}
	return list
}

// parseWord parses the first n bytes of a little-endian word as decimal digits, where 1 ≤ n ≤ 8. It combines
// neighboring digits, then pairs, then groups of four, so it has no branch that depends on n.
func parseWord(w uint64, n int) (value int64, ok bool) {
	const ones = 0x0101010101010101
	w = (w ^ '0'*ones) << ((64 - 8*n) & 63)
	ok = (w|(w+(0x80-10)*ones))&(0x80*ones) == 0
	w = w * (10<<8 + 1) >> 8 & 0x00ff00ff00ff00ff
	w = w * (100<<16 + 1) >> 16 & 0x0000ffff0000ffff
	return int64(w * (10000<<32 + 1) >> 32), ok
}

// reduce applies a numeric operation to a list that is not empty.
func (op operation) reduce(list []int64) int64 {
	switch op {
	case opMin:
		return slices.Min(list)
	case opMax:
		return slices.Max(list)
	}
	sum, and, or, xor := int64(0), int64(-1), int64(0), int64(0)
	for _, n := range list {
		sum, and, or, xor = sum+n, and&n, or|n, xor^n
	}
	return [...]int64{opSum: sum, opAnd: and, opOr: or, opXor: xor}[op]
}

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
	g.widen()
	switch {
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
