package timeseries

import (
	"bytes"
	"math"
	"strconv"

	"github.com/troupedb/troupe/shard/data/gorilla"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

const (
	errValue             reply.Error = "ERR TSDB: invalid value"
	errTimestamp         reply.Error = "ERR TSDB: invalid timestamp"
	errNegativeTimestamp reply.Error = "ERR TSDB: invalid timestamp, must be a nonnegative integer"
	errFrom              reply.Error = "ERR TSDB: wrong fromTimestamp"
	errTo                reply.Error = "ERR TSDB: wrong toTimestamp"
)

// quietNaN has the bits that Redis stores, which differ from those of math.NaN.
const quietNaN = 0x7ff8 << 48

// parseValue parses the value of a sample, which is NaN or a finite number in the syntax of JSON.
func parseValue(arg []byte) (value float64, ok bool) {
	if n, ok := num.ParseInt(arg); ok {
		return float64(n), true
	}
	if !hasJSONMantissa(arg) {
		isNaN := engine.IsKeyword(arg, "NAN") || engine.IsKeyword(arg, "-NAN") || engine.IsKeyword(arg, "+NAN")
		return math.Float64frombits(quietNaN), isNaN
	}
	value, err := strconv.ParseFloat(string(arg), 64)
	return value, err == nil && bytes.IndexByte(arg, '_') < 0
}

// hasJSONMantissa reports whether the text before the exponent, if there is one, is valid in a JSON number.
func hasJSONMantissa(text []byte) bool {
	text = bytes.TrimPrefix(text, []byte("-"))
	n := leadingDigits(text)
	if n == 0 || n > 1 && text[0] == '0' {
		return false
	}
	if n < len(text) && text[n] == '.' {
		return leadingDigits(text[n+1:]) > 0
	}
	return n == len(text) || text[n] == 'e' || text[n] == 'E'
}

func leadingDigits(text []byte) (n int) {
	for n < len(text) && '0' <= text[n] && text[n] <= '9' {
		n++
	}
	return n
}

// parseTimestamp parses the timestamp of a new sample. An asterisk stands for the time of the call.
func parseTimestamp(c *engine.Ctx, arg []byte) (int64, reply.Error) {
	switch time, ok := num.ParseInt(arg); {
	case string(arg) == "*":
		return c.KS.CallTime(), ""
	case !ok:
		return 0, errTimestamp
	case time < 0:
		return 0, errNegativeTimestamp
	default:
		return time, ""
	}
}

// parseBounds parses the two ends of a range, of which the first may be "-" and the second "+".
func parseBounds(fromArg, toArg []byte) (from, to int64, err reply.Error) {
	from, ok := num.ParseInt(fromArg)
	if string(fromArg) == "-" {
		from = 0
	} else if !ok || from < 0 {
		return 0, 0, errFrom
	}
	to, ok = num.ParseInt(toArg)
	if string(toArg) == "+" {
		to = math.MaxInt64
	} else if !ok || to < 0 {
		return 0, 0, errTo
	}
	return from, to, ""
}

// WriteSample writes a sample as an array of its timestamp and its value.
func WriteSample(w *reply.Writer, s gorilla.Sample) {
	w.Array(2)
	w.Int(s.Time)
	WriteValue(w, s.Value)
}

// WriteValue writes the value of a sample: a double in RESP3, and a simple string in RESP2.
func WriteValue(w *reply.Writer, value float64) {
	if w.Resp3() {
		w.Double(value)
		return
	}
	var buf [32]byte
	w.Raw(append(appendValue(append(buf[:0], '+'), value), '\r', '\n'))
}

// appendValue appends the shortest text that identifies a value. As in Redis, it has an exponent if the magnitude is
// below 1 or has more than 16 digits before the point.
func appendValue(dst []byte, value float64) []byte {
	if math.IsNaN(value) {
		return append(dst, "NaN"...)
	}
	if math.Signbit(value) {
		dst, value = append(dst, '-'), -value
	}
	switch {
	case value < 1<<53 && value == float64(int64(value)):
		return num.AppendInt(dst, int64(value))
	case 1 < value && value < 1e16:
		return appendFraction(dst, value)
	case math.IsInf(value, 0):
		return append(dst, "Infinity"...)
	}
	dst = strconv.AppendFloat(dst, value, 'E', -1, 64)
	start := bytes.LastIndexByte(dst, 'E') + 1
	if value < 1 {
		start++ // The minus sign stays.
	}
	return append(dst[:start], bytes.TrimLeft(dst[start:], "+0")...)
}

// appendFraction appends the shortest decimal form of a value above 1. Most measurements have few decimal places, and
// take a shortcut. That is exact, because different numbers of at most 15 digits never round to the same double.
func appendFraction(dst []byte, value float64) []byte {
	const scale = 10_000
	scaled := int64(float64(value*scale) + 0.5)
	if value >= 1e15/scale || float64(scaled)/scale != value {
		return strconv.AppendFloat(dst, value, 'f', -1, 64)
	}
	dst = append(num.AppendInt(dst, scaled/scale), '.')
	for rest := scaled % scale * 10; rest > 0; rest = rest % scale * 10 {
		dst = append(dst, byte('0'+rest/scale))
	}
	return dst
}
