package array

import (
	"bytes"
	"math"

	"github.com/troupedb/troupe/shard/data/num"
)

// Troupe stores every element as text. Redis stores some as doubles, which shows in its RDB format and in the last
// digits of AROP's results. Such a double has its two lowest bits clear.
const doubleTagBits = 3

// numberBytes is more than the length of any number that this package formats.
const numberBytes = 32

// appendDouble appends the text of an element that Redis stores as the double f.
func appendDouble(dst []byte, f float64) []byte {
	start := len(dst)
	if dst = num.AppendDouble(dst, f); f == math.Trunc(f) && !bytes.ContainsAny(dst[start:], ".ei") {
		dst = append(dst, ".0"...)
	}
	return dst
}

// parseNumber returns the value of an element that is not an integer. ok is false if the element is not a number.
func parseNumber(val []byte) (v num.LongDouble, ok bool) {
	if v, ok = num.ParseLongDouble(val); !ok || len(val) > numberBytes {
		return v, ok
	}
	f, isNearest := v.Float64()
	if !isNearest {
		f, _ = num.ParseFloat(val) // A number that is out of range fails the comparison below.
	}
	if math.Float64bits(f)&doubleTagBits == 0 && bytes.IndexByte(val, 'e') < 0 &&
		bytes.Equal(appendDouble(make([]byte, 0, numberBytes), f), val) {
		return num.LongDoubleFromFloat(f), true
	}
	return v, true
}
