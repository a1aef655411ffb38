// Package numeric converts and computes numbers as Lua 5.1 does on x86-64, where it relies on the GNU C library.
package numeric

import (
	"bytes"
	"math"
	"strconv"
	"strings"
)

// MaxLength is an upper bound on the number of bytes that Append appends.
const MaxLength = 24

// Append formats a number as Lua does, with "%.14g".
func Append(dst []byte, f float64) []byte {
	if i := int64(f); float64(i) == f && -1e14 < f && f < 1e14 && i != 0 {
		return strconv.AppendInt(dst, i, 10)
	}
	return AppendG(dst, f, 14)
}

// AppendG formats f like C's "%.<precision>g", which shows the sign of NaN.
func AppendG(dst []byte, f float64, precision int) []byte {
	if IsFinite(f) {
		return strconv.AppendFloat(dst, f, 'g', max(precision, 1), 64)
	}
	if math.Signbit(f) {
		dst = append(dst, '-')
	}
	if math.IsNaN(f) {
		return append(dst, "nan"...)
	}
	return append(dst, "inf"...)
}

// AppendPaddedG formats a finite number like AppendG, but keeps trailing zeros, as C's "%#g" does.
func AppendPaddedG(dst []byte, f float64, precision int) []byte {
	precision = max(precision, 1)
	out := strconv.AppendFloat(dst, f, 'e', precision-1, 64)
	exponent, _ := strconv.Atoi(string(out[bytes.LastIndexByte(out, 'e')+1:]))
	if exponent < -4 || exponent >= precision {
		return out
	}
	return strconv.AppendFloat(dst, f, 'f', precision-1-exponent, 64)
}

// Trim returns the part of s that Lua parses as a number. That part ends at the first zero byte, and has no white space
// at either end.
func Trim(s string) string {
	s, _, _ = strings.Cut(s, "\x00")
	return strings.Trim(s, " \t\n\v\f\r")
}

// Parse parses a number as Lua's tonumber does. It accepts what C's strtod accepts, with optional white space around
// it.
func Parse(s string) (f float64, ok bool) {
	if f, n := integerPrefix(s); n > 0 && n == len(s) {
		return f, true
	}
	s = Trim(s)
	f, n := ParsePrefix(s)
	return f, n > 0 && n == len(s)
}

// integerPrefix parses the digits at the start of s. It stops before the result could become inexact.
func integerPrefix(s string) (f float64, length int) {
	const exactDigits = 15
	var n int64
	for length < min(len(s), exactDigits) && isDigit(s[length]) {
		n = 10*n + int64(s[length]-'0')
		length++
	}
	return float64(n), length
}

// ParsePrefix parses the longest prefix of s that C's strtod accepts, except that it does not skip white space. The
// length is 0 if there is no such prefix.
func ParsePrefix(s string) (f float64, length int) {
	signs := 0
	if s != "" && (s[0] == '-' || s[0] == '+') {
		signs = 1
	}
	if f, length = parseUnsigned(s[signs:]); length == 0 {
		return 0, 0
	}
	if s[0] == '-' {
		f = math.Copysign(f, -1)
	}
	return f, signs + length
}

func parseUnsigned(s string) (f float64, length int) {
	f, length = integerPrefix(s)
	// ParseFloat can fail only because the number is out of range, and its result is then the same as strtod's.
	switch {
	case length > 0 && (length == len(s) || s[length] <= ' ' || strings.IndexByte(",]}", s[length]) >= 0):
		// The integer is the whole number, because the next byte cannot continue it. This case is only a shortcut, and
		// lists the bytes that follow a number in the JSON that cjson decodes.
	case hasPrefixFold(s, "0x") && mantissaLength(s[2:], isHexDigit) > 0:
		length = 2 + mantissaLength(s[2:], isHexDigit)
		if n := exponentLength(s[length:], 'p'); n > 0 {
			length += n
			f, _ = strconv.ParseFloat(s[:length], 64)
		} else {
			f, _ = strconv.ParseFloat(s[:length]+"p0", 64)
		}
	case hasPrefixFold(s, "infinity"):
		return math.Inf(1), len("infinity")
	case hasPrefixFold(s, "inf"):
		return math.Inf(1), len("inf")
	case hasPrefixFold(s, "nan"):
		return parseNaN(s)
	default:
		if n := mantissaLength(s, isDigit); n > 0 {
			length = n + exponentLength(s[n:], 'e')
			f = parseDecimal(s[:length], n)
		}
	}
	return f, length
}

// parseNaN parses "nan" and its optional payload, as in "nan(12)".
func parseNaN(s string) (f float64, length int) {
	rest, opened := strings.CutPrefix(s[len("nan"):], "(")
	n := span(rest, func(c byte) bool { return c == '_' || isDigit(c) || 'a' <= c|0x20 && c|0x20 <= 'z' })
	if !opened || !strings.HasPrefix(rest[n:], ")") {
		return positiveNaN, len("nan")
	}
	payload, _ := strconv.ParseUint(rest[:n], 0, 64)
	return math.Float64frombits(math.Float64bits(positiveNaN) | payload&(1<<51-1)), len("nan()") + n
}

// mantissaLength returns the length of the digits at the start of s, which may include a point.
func mantissaLength(s string, digit func(byte) bool) int {
	n := span(s, digit)
	if !strings.HasPrefix(s[n:], ".") {
		return n
	}
	if fraction := span(s[n+1:], digit); n+fraction > 0 {
		return n + 1 + fraction
	}
	return 0
}

func exponentLength(s string, letter byte) int {
	if len(s) < 2 || s[0]|0x20 != letter {
		return 0
	}
	start := 1
	if s[1] == '-' || s[1] == '+' {
		start++
	}
	if n := span(s[start:], isDigit); n > 0 {
		return start + n
	}
	return 0
}

// span returns the number of bytes at the start of s that match.
func span(s string, matches func(byte) bool) (n int) {
	for n < len(s) && matches(s[n]) {
		n++
	}
	return n
}

func isDigit(c byte) bool    { return '0' <= c && c <= '9' }
func isHexDigit(c byte) bool { return isDigit(c) || 'a' <= c|0x20 && c|0x20 <= 'f' }

func hasPrefixFold(s, prefix string) bool {
	return len(s) >= len(prefix) && s[0]|0x20 == prefix[0] && strings.EqualFold(s[:len(prefix)], prefix)
}

// Truncate behaves like C's cast of a double to a 64-bit integer, which yields the smallest integer for values that do
// not fit.
func Truncate(f float64) int64 {
	if f >= -(1<<63) && f < 1<<63 {
		return int64(f)
	}
	return math.MinInt64
}

// TruncateUnsigned behaves like C's cast of a double to an unsigned 64-bit integer.
func TruncateUnsigned(f float64) uint64 {
	if f >= 1<<63 {
		return uint64(Truncate(f-(1<<63))) ^ 1<<63
	}
	return uint64(Truncate(f))
}
