package script

import (
	"math"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/shard/data/num"
	lua "github.com/yuin/gopher-lua"
)

// appendNumber formats a number as Lua does, with "%.14g".
func appendNumber(dst []byte, f float64) []byte {
	if i := int64(f); float64(i) == f && -1e14 < f && f < 1e14 && !(i == 0 && math.Signbit(f)) {
		return strconv.AppendInt(dst, i, 10)
	}
	return appendG(dst, f, 14, false)
}

// appendG formats f like C's "%.<prec>g". If keepZeros is set, it retains trailing zeros, like "%#g".
func appendG(dst []byte, f float64, prec int, keepZeros bool) []byte {
	if out, ok := appendSpecial(dst, f); ok {
		return out
	}
	if prec == 0 {
		prec = 1
	}
	var scratch [512]byte
	e := strconv.AppendFloat(scratch[:0], f, 'e', prec-1, 64)
	mark := strings.LastIndexByte(string(e), 'e')
	exp, _ := strconv.Atoi(string(e[mark+1:]))
	if exp < -4 || exp >= prec {
		mantissa := e[:mark]
		if !keepZeros {
			mantissa = trimZeros(mantissa)
		}
		return appendExponent(append(dst, mantissa...), exp)
	}
	var fixed [800]byte
	out := strconv.AppendFloat(fixed[:0], f, 'f', prec-1-exp, 64)
	if !keepZeros {
		out = trimZeros(out)
	}
	return append(dst, out...)
}

// appendSpecial formats infinities and NaN with the sign that C shows. It returns false for any other number.
func appendSpecial(dst []byte, f float64) ([]byte, bool) {
	switch {
	case math.IsInf(f, 1):
		return append(dst, "inf"...), true
	case math.IsInf(f, -1):
		return append(dst, "-inf"...), true
	case f != f && math.Signbit(f):
		return append(dst, "-nan"...), true
	case f != f:
		return append(dst, "nan"...), true
	}
	return dst, false
}

func trimZeros(b []byte) []byte {
	if !strings.Contains(string(b), ".") {
		return b
	}
	for b[len(b)-1] == '0' {
		b = b[:len(b)-1]
	}
	if b[len(b)-1] == '.' {
		b = b[:len(b)-1]
	}
	return b
}

// appendExponent appends an exponent with at least two digits, as C does.
func appendExponent(dst []byte, exp int) []byte {
	sign := byte('+')
	if exp < 0 {
		sign, exp = '-', -exp
	}
	dst = append(dst, 'e', sign)
	if exp < 10 {
		dst = append(dst, '0')
	}
	return strconv.AppendInt(dst, int64(exp), 10)
}

// isSpace behaves like C's isspace.
func isSpace(c byte) bool { return c == ' ' || '\t' <= c && c <= '\r' }

func trimSpace(s string) string {
	for s != "" && isSpace(s[0]) {
		s = s[1:]
	}
	for s != "" && isSpace(s[len(s)-1]) {
		s = s[:len(s)-1]
	}
	return s
}

// cString returns what a C function sees of a string: the part before its first zero byte.
func cString(s string) string {
	if i := strings.IndexByte(s, 0); i >= 0 {
		return s[:i]
	}
	return s
}

// parseNumber parses a number as Lua's tonumber does. It accepts what C's strtod accepts, with optional surrounding
// white space.
func parseNumber(s string) (float64, bool) {
	s = trimSpace(cString(s))
	if s == "" || strings.IndexByte(s, '_') >= 0 && s[len(s)-1] != ')' {
		return 0, false
	}
	if f, ok := parseHex(s); ok {
		return f, true
	}
	switch c := s[len(s)-1]; {
	case '0' <= c && c <= '9', c == '.':
		f, err := strconv.ParseFloat(s, 64)
		if err != nil && f == 0 {
			return 0, false
		}
		return f, err == nil || math.IsInf(f, 0)
	}
	return parseSpecial(s)
}

// parseHex parses hexadecimal numbers such as 0x1F and 0x1.8p3.
func parseHex(s string) (float64, bool) {
	digits, negative := strings.CutPrefix(s, "-")
	if !negative {
		digits = strings.TrimPrefix(digits, "+")
	}
	if len(digits) < 3 || digits[0] != '0' || digits[1]|0x20 != 'x' {
		return 0, false
	}
	if !strings.ContainsAny(digits, "pP") {
		digits += "p0"
	}
	f, err := strconv.ParseFloat(digits, 64)
	if err != nil && !math.IsInf(f, 0) {
		return 0, false
	}
	if negative {
		f = -f
	}
	return f, true
}

func parseSpecial(s string) (float64, bool) {
	body := strings.TrimLeft(s, "+-")
	if len(s)-len(body) > 1 {
		return 0, false
	}
	sign := 1.0
	if s[0] == '-' {
		sign = -1
	}
	if strings.EqualFold(body, "inf") || strings.EqualFold(body, "infinity") {
		return math.Inf(int(sign)), true
	}
	if len(body) < len("nan") || !strings.EqualFold(body[:len("nan")], "nan") {
		return 0, false
	}
	bits := math.Float64bits(positiveNaN)
	if rest := body[len("nan"):]; rest != "" { // C accepts a payload, as in "nan(12)".
		payload, opened := strings.CutPrefix(rest, "(")
		payload, closed := strings.CutSuffix(payload, ")")
		if !opened || !closed || payload != "" && !isName(payload) {
			return 0, false
		}
		n, _ := strconv.ParseUint(payload, 0, 64)
		bits |= n & (1<<51 - 1)
	}
	return math.Copysign(math.Float64frombits(bits), sign), true
}

// toNumber behaves like lua_tonumber, which accepts numbers and numeric strings.
func toNumber(v lua.LValue) (float64, bool) {
	switch v := v.(type) {
	case lua.LNumber:
		return float64(v), true
	case lua.LString:
		return parseNumber(string(v))
	}
	return 0, false
}

// toText behaves like lua_tolstring, which accepts strings and numbers.
func toText(v lua.LValue) (string, bool) {
	switch v := v.(type) {
	case lua.LString:
		return string(v), true
	case lua.LNumber:
		var scratch [32]byte
		return string(appendNumber(scratch[:0], float64(v))), true
	}
	return "", false
}

// truncate behaves like C's cast of a double to a 64-bit integer on x86-64, which yields the smallest integer for
// values that do not fit.
func truncate(f float64) int64 {
	if f >= -(1<<63) && f < 1<<63 {
		return int64(f)
	}
	return math.MinInt64
}

// appendArg formats a number as redis.call passes it to a command. Unlike in a reply, zero has no sign and NaN has one.
func appendArg(dst []byte, f float64) []byte {
	switch {
	case f == 0:
		return append(dst, '0')
	case math.IsNaN(f):
		return appendG(dst, f, 17, false)
	}
	return num.AppendDouble(dst, f)
}
