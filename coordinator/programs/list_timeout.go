package programs

import (
	"math"
	"time"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

// maxTimeout is the longest time a command can block, in milliseconds. It is about 292 years, the largest duration that
// a timer can hold.
const maxTimeout = math.MaxInt64 / int64(time.Millisecond)

const errTimeoutRange reply.Error = "ERR timeout is out of range"

// timeoutArg parses argument i as fractional seconds and returns milliseconds, rounded up. Zero means no timeout. On
// failure it writes the error reply.
func timeoutArg(t *saga.Tx, i int) (ms int64, ok bool) {
	if ms, ok = parseTimeout(t.Args[i]); !ok {
		t.Out.Error(reply.ErrTimeoutNum)
		return 0, false
	}
	return checkTimeout(t, ms)
}

// checkTimeout limits a timeout in milliseconds to maxTimeout. If the timeout is negative or its deadline would
// overflow, checkTimeout writes the error reply.
func checkTimeout(t *saga.Tx, ms int64) (limited int64, ok bool) {
	switch {
	case ms < 0:
		t.Out.Error(reply.ErrTimeoutNeg)
	case ms > math.MaxInt64-max(t.Call.Now, 1):
		t.Out.Error(errTimeoutRange)
	default:
		return min(ms, maxTimeout), true
	}
	return 0, false
}

// parseTimeout converts a timeout to milliseconds. The result is -1 or less for a negative timeout, and math.MaxInt64
// for one that is too large.
func parseTimeout(text []byte) (ms int64, ok bool) {
	if n, isInt := num.ParseInt(text); isInt && n <= math.MaxInt64/1000 {
		return max(n, -1) * 1000, true // a float64 would lose precision
	}
	seconds, ok := parseSeconds(text)
	wait := math.Ceil(seconds * 1000)
	if wait >= math.MaxInt64 {
		return math.MaxInt64, ok
	}
	return int64(max(wait, -1)), ok
}

// parseSeconds parses a timeout in seconds, accepting the same range as the long double that Redis uses. A value too
// large for a float64 becomes an infinity, and a value too small becomes the smallest nonzero float64. The sign is
// preserved.
func parseSeconds(text []byte) (seconds float64, ok bool) {
	if seconds, ok = num.ParseFloat(text); ok && seconds != 0 {
		return seconds, true
	}
	long, ok := num.ParseLongDouble(text)
	sign := 1.0
	if long.Less(num.LongDouble{}) {
		long, sign = long.Neg(), -1
	}
	switch {
	case num.LongDoubleFromInt(1).Less(long):
		seconds = math.Inf(1)
	case num.LongDouble{}.Less(long):
		seconds = math.SmallestNonzeroFloat64
	}
	return sign * seconds, ok
}
