package resp

import "math"

const (
	// maxIntLen is the length of math.MinInt64 in decimal. No valid integer is longer.
	maxIntLen = 20
	// maxShortDigits is the number of decimal digits that always fit in a 32-bit int.
	maxShortDigits = 9
)

// parseInt parses a decimal int64 in the canonical form that headers require: no plus sign, spaces, leading zeros or
// "-0".
func parseInt(s []byte) (v int64, ok bool) {
	if len(s) == 0 || len(s) > maxIntLen {
		return 0, false
	}
	if len(s) == 1 && s[0] == '0' {
		return 0, true
	}
	negative := s[0] == '-'
	if negative {
		s = s[1:]
	}
	if len(s) == 0 || s[0] == '0' {
		return 0, false
	}
	limit := uint64(math.MaxInt64)
	if negative {
		limit++
	}
	var u uint64
	for _, c := range s {
		d := uint64(c - '0')
		if d > 9 || u > (limit-d)/10 {
			return 0, false
		}
		u = u*10 + d
	}
	if negative {
		return -int64(u), true
	}
	return int64(u), true
}

// shortLength parses the common form of a length at b[i:]: one to nine canonical digits, a '\r', and one more byte.
// Like Redis, it does not check that the last byte is '\n'. next is the offset after that byte, or 0 if the input is
// incomplete or has any other form. Lengths of one or two digits, by far the most common, are parsed without a loop.
func shortLength(b []byte, i int) (v, next int) {
	if i > len(b)-4 {
		return parseDigits(b, i)
	}
	head := b[i : i+4 : i+4]
	tens, ones := int(head[0]-'0'), int(head[1]-'0')
	switch {
	case head[1] == '\r' && tens <= 9:
		return tens, i + 3
	case head[2] == '\r' && tens != 0 && tens <= 9 && ones <= 9:
		return tens*10 + ones, i + 4
	}
	return parseDigits(b, i)
}

// parseDigits parses a length of up to maxShortDigits digits. It is the slow path of shortLength and has the same
// results.
func parseDigits(b []byte, i int) (v, next int) {
	end := min(len(b), i+maxShortDigits+1)
	for j := i; j < end; j++ {
		d := b[j] - '0'
		if d <= 9 {
			v = v*10 + int(d)
			continue
		}
		padded := j > i+1 && b[i] == '0'
		if b[j] != '\r' || j == i || padded || j+1 >= len(b) {
			return 0, 0
		}
		return v, j + 2
	}
	return 0, 0
}
