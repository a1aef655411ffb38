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

// timeoutArg parses argument i as fractional seconds and returns milliseconds, rounded up. Zero means no timeout. On
// failure it writes the error reply. As in Redis, a value that overflows an int64 of milliseconds is reported as
// negative.
func timeoutArg(t *saga.Tx, i int) (ms int64, ok bool) {
	if ms, ok = parseTimeout(t.Args[i]); !ok {
		t.Out.Error(reply.ErrTimeoutNum)
		return 0, false
	}
	if ms < 0 {
		t.Out.Error(reply.ErrTimeoutNeg)
		return 0, false
	}
	return min(ms, maxTimeout), true
}

// parseTimeout converts a timeout to milliseconds. The result is negative if the value is out of range.
func parseTimeout(text []byte) (ms int64, ok bool) {
	if n, isInt := num.ParseInt(text); isInt && n <= math.MaxInt64/1000 {
		return max(n, -1) * 1000, true // a float64 would lose precision
	}
	seconds, ok := parseSeconds(text)
	wait := math.Ceil(seconds * 1000)
	if wait < 0 || wait >= math.MaxInt64 {
		wait = -1
	}
	return int64(wait), ok
}

// parseSeconds parses a timeout in seconds, accepting the same range as the long double that Redis uses. A value too
// large for a float64 becomes an infinity, and a value too small becomes the smallest nonzero float64. The sign is
// preserved.
func parseSeconds(text []byte) (seconds float64, ok bool) {
	if seconds, ok = num.ParseFloat(text); ok {
		return seconds, true
	}
	long, ok := num.ParseLongDouble(text)
	if !ok {
		return 0, false
	}
	digits, err := num.AddLong(nil, &long, new(num.LongDouble))
	if err != nil {
		return 0, false
	}
	// digits has at most 17 decimal places, so a tiny value has become 0 and now parses, whereas a huge one still
	// fails.
	if _, underflows := num.ParseFloat(digits); !underflows {
		seconds = math.Inf(1)
	} else {
		seconds = math.SmallestNonzeroFloat64
	}
	if text[0] == '-' {
		seconds = -seconds
	}
	return seconds, true
}
