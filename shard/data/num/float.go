package num

import (
	"math"
	"strconv"
)

// exactIntFloat is the magnitude up to which a float64 represents every integer exactly.
const exactIntFloat = 1 << 53

// floatText is a number split into its syntactic parts, following the grammar of C's strtod.
type floatText struct {
	neg       bool
	inf       bool
	hex       bool
	hasExp    bool   // the number has an exponent
	intDigits []byte // digits before the point
	frac      []byte // digits after the point
	exp       int    // exponent, clipped to ±maxExp
}

// maxExp is the limit that parsed exponents are clamped to. It is large enough that the value is out of range for any
// possible mantissa, and small enough that adding digit counts cannot overflow.
const maxExp = 1 << 40

// ParseFloat parses b the way Redis parses a score. It accepts anything that strtod consumes entirely, including signs,
// "inf" and "infinity" in any case, hexadecimal, and a leading or trailing decimal point. It rejects NaN, leading white
// space, trailing bytes, overflow, and non-zero numbers that underflow to zero; but see floatText.saturates.
func ParseFloat(b []byte) (v float64, ok bool) {
	if i, ok := ParseInt(b); ok && -exactIntFloat <= i && i <= exactIntFloat {
		return float64(i), true
	}
	t, ok := scanFloat(b)
	if !ok {
		return 0, false
	}
	if t.inf {
		if t.neg {
			return math.Inf(-1), true
		}
		return math.Inf(1), true
	}
	s := string(b)
	if t.hex && !t.hasExp {
		s += "p0" // strconv requires an exponent, but strtod does not
	}
	v, err := strconv.ParseFloat(s, 64)
	if (err != nil || v == 0 && !t.isZero()) && !t.saturates() {
		return 0, false
	}
	return v, true
}

// saturates reports whether Redis turns the number into an infinity or zero if it is out of range, instead of rejecting
// it. Redis does so for short decimal numbers that are only slightly out of range, such as 2e308.
func (t *floatText) saturates() bool {
	const maxDigits, minExp, maxExp = 19, -342, 308
	exp := t.exp - len(t.frac)
	return !t.hex && len(t.intDigits)+len(t.frac) <= maxDigits && minExp <= exp && exp <= maxExp
}

// isZero reports whether every digit of the mantissa is zero.
func (t *floatText) isZero() bool { return allZero(t.intDigits) && allZero(t.frac) }

func allZero(digits []byte) bool {
	for _, c := range digits {
		if c != '0' {
			return false
		}
	}
	return true
}

// scanFloat splits b into its parts. ok is false if strtod would not consume all of b or would return NaN.
func scanFloat(b []byte) (t floatText, ok bool) {
	if len(b) > 0 && (b[0] == '+' || b[0] == '-') {
		t.neg = b[0] == '-'
		b = b[1:]
	}
	if equalFold(b, "inf") || equalFold(b, "infinity") {
		t.inf = true
		return t, true
	}
	expLetter := byte('e')
	if len(b) > 2 && b[0] == '0' && lower(b[1]) == 'x' {
		t.hex, expLetter = true, 'p'
		b = b[2:]
	}
	t.intDigits, b = cutDigits(b, t.hex)
	if len(b) > 0 && b[0] == '.' {
		t.frac, b = cutDigits(b[1:], t.hex)
	}
	if len(t.intDigits)+len(t.frac) == 0 {
		return t, false
	}
	if len(b) == 0 {
		return t, true
	}
	if lower(b[0]) != expLetter {
		return t, false
	}
	t.hasExp = true
	t.exp, ok = scanExponent(b[1:])
	return t, ok
}

// cutDigits splits b after its leading digits.
func cutDigits(b []byte, hex bool) (digits, rest []byte) {
	for i, c := range b {
		if !isDigit(c) && !(hex && 'a' <= lower(c) && lower(c) <= 'f') {
			return b[:i], b[i:]
		}
	}
	return b, nil
}

// scanExponent parses an optionally signed run of digits, clamped to ±maxExp.
func scanExponent(b []byte) (e int, ok bool) {
	neg := false
	if len(b) > 0 && (b[0] == '+' || b[0] == '-') {
		neg = b[0] == '-'
		b = b[1:]
	}
	if len(b) == 0 {
		return 0, false
	}
	for _, c := range b {
		if !isDigit(c) {
			return 0, false
		}
		e = min(e*10+int(c-'0'), maxExp)
	}
	if neg {
		e = -e
	}
	return e, true
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func lower(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
}

func equalFold(b []byte, s string) bool {
	if len(b) != len(s) {
		return false
	}
	for i := range b {
		if lower(b[i]) != s[i] {
			return false
		}
	}
	return true
}

// MaxDoubleLen is the maximum length of the text that AppendDouble and AppendFloat17 append.
const MaxDoubleLen = 25

// AppendDouble appends v in the format that Redis uses for doubles in replies and in compact encodings: the few digits
// that identify it, or inf, -inf or nan. Integers up to 2^62 are written in full.
func AppendDouble(dst []byte, v float64) []byte {
	const limit = 1 << 62
	if -limit <= v && v <= limit && v == math.Trunc(v) && !isNegZero(v) {
		return AppendInt(dst, int64(v))
	}
	return AppendShortest(dst, v)
}

// AppendShortest is like AppendDouble, but gives integers no special treatment, so that 100000000 becomes 1e+8. Redis
// uses this format for the scores in a digest.
func AppendShortest(dst []byte, v float64) []byte {
	switch {
	case v == 0 || math.IsInf(v, 0) || math.IsNaN(v):
		return AppendFloat17(dst, v)
	case v < 0:
		dst, v = append(dst, '-'), -v
	}
	var buf [MaxIntLen]byte
	digits, exp := grisu2(v)
	return appendDecimal(dst, strconv.AppendUint(buf[:0], digits, 10), exp)
}

// appendDecimal appends the number digits × 10^exp, in scientific notation if it is very large or small, or if it has
// many digits on both sides of the point.
func appendDecimal(dst, digits []byte, exp int) []byte {
	const zeros = "0000000"
	point := len(digits) + exp // the number of digits before the decimal point
	magnitude := max(point-1, 1-point)
	switch {
	case exp >= 0 && exp <= len(zeros):
		return append(append(dst, digits...), zeros[:exp]...)
	case exp >= 0 || exp <= -7 && magnitude >= 4:
		return appendScientific(dst, digits, point-1)
	case point <= 0:
		return append(append(append(dst, "0."...), zeros[:-point]...), digits...)
	}
	return append(append(append(dst, digits[:point]...), '.'), digits[point:]...)
}

// appendScientific appends digits with a point after the first one, followed by the exponent.
func appendScientific(dst, digits []byte, exp int) []byte {
	if dst = append(dst, digits[0]); len(digits) > 1 {
		dst = append(append(dst, '.'), digits[1:]...)
	}
	if dst = append(dst, 'e'); exp >= 0 {
		dst = append(dst, '+')
	}
	return AppendInt(dst, int64(exp))
}

// AppendFloat17 appends v with 17 significant digits, like C's %.17g. Redis uses this format for the scores of a large
// sorted set in ZSCAN.
func AppendFloat17(dst []byte, v float64) []byte {
	switch {
	case math.IsInf(v, 1):
		return append(dst, "inf"...)
	case math.IsInf(v, -1):
		return append(dst, "-inf"...)
	case math.IsNaN(v):
		return append(dst, "nan"...)
	}
	return strconv.AppendFloat(dst, v, 'g', 17, 64)
}

// humanDigits is the number of fractional digits before trailing zeros are removed.
const humanDigits = 17

// trimHuman removes trailing zeros from the fixed-point number in dst[start:]. It also removes a trailing decimal point
// and the sign of a zero.
func trimHuman(dst []byte, start int) []byte {
	n := len(dst)
	for dst[n-1] == '0' {
		n--
	}
	if dst[n-1] == '.' {
		n--
	}
	dst = dst[:n]
	if n-start == 2 && dst[start] == '-' && dst[start+1] == '0' {
		dst = append(dst[:start], '0')
	}
	return dst
}

func isNegZero(v float64) bool { return v == 0 && math.Signbit(v) }
