package num

import (
	"bytes"
	"math"
	"strconv"
)

// MaxIntLen is the length in bytes of the longest integer that ParseInt accepts, -9223372036854775808.
const MaxIntLen = 20

// ParseInt parses b as a canonical signed 64-bit decimal, with no plus sign, leading zeros, white space, "-0" or other
// extra bytes. An accepted string is exactly what AppendInt writes, so it can be stored as a number. ok is false for
// any other input, including overflow.
func ParseInt(b []byte) (v int64, ok bool) {
	if len(b) == 0 || len(b) > MaxIntLen {
		return 0, false
	}
	if len(b) == 1 && b[0] == '0' {
		return 0, true
	}
	neg := b[0] == '-'
	if neg {
		b = b[1:]
	}
	if len(b) == 0 || b[0] < '1' || b[0] > '9' {
		return 0, false
	}
	u, ok := parseDigits(b)
	switch {
	case !ok:
		return 0, false
	case !neg:
		return int64(u), u <= math.MaxInt64
	case u > 1<<63:
		return 0, false
	}
	return int64(-u), true
}

// parseDigits parses a run of decimal digits as a uint64.
func parseDigits(b []byte) (u uint64, ok bool) {
	for i, c := range b {
		d := c - '0'
		if d > 9 {
			return 0, false
		}
		// 19 digits always fit in 64 bits; only the 20th can overflow.
		if i == 19 && (u > math.MaxUint64/10 || u*10 > math.MaxUint64-uint64(d)) {
			return 0, false
		}
		u = u*10 + uint64(d)
	}
	return u, len(b) <= 20
}

// AppendInt appends the decimal form of v to dst.
func AppendInt(dst []byte, v int64) []byte { return strconv.AppendInt(dst, v, 10) }

// IntLen returns the number of bytes that AppendInt appends for v, from 1 to MaxIntLen.
func IntLen(v int64) int {
	n, u := 1, uint64(v)
	if v < 0 {
		n, u = 2, -u
	}
	for ; u >= 1000; u /= 1000 {
		n += 3
	}
	switch {
	case u >= 100:
		return n + 2
	case u >= 10:
		return n + 1
	}
	return n
}

// ParseUint parses a cursor or a part of a stream ID. Redis uses C's strtoull for these, which accepts leading white
// space and a sign, and stops at a NUL byte.
func ParseUint(text []byte) (n uint64, ok bool) {
	if i := bytes.IndexByte(text, 0); i >= 0 {
		text = text[:i]
	}
	leadingMinus := len(text) > 0 && text[0] == '-'
	text = bytes.TrimLeft(text, " \t\n\v\f\r")
	negative := len(text) > 0 && text[0] == '-'
	if negative || len(text) > 0 && text[0] == '+' {
		text = text[1:]
	}
	if len(text) == 0 || text[0] < '0' || text[0] > '9' {
		return 0, false
	}
	n, err := strconv.ParseUint(string(text), 10, 64)
	if err != nil {
		return 0, false
	}
	if negative {
		if leadingMinus && text[0] != '0' && n <= 1<<63 {
			return 0, false // Redis parses the text as a signed number first, and rejects negative values
		}
		n = -n
	}
	return n, true
}
