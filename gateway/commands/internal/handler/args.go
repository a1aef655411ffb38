package handler

import (
	"math"
	"time"

	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

func ToStrings(args [][]byte) []string {
	texts := make([]string, len(args))
	for i := range args {
		texts[i] = string(args[i])
	}
	return texts
}

// ArgIs reports whether argument i equals lower, ignoring ASCII case. lower must be in lower case.
func ArgIs(r *session.LocalCall, i int, lower string) bool { return EqualFold(r.Args[i], lower) }

func EqualFold(arg []byte, lower string) bool {
	if len(arg) != len(lower) {
		return false
	}
	for i, b := range arg {
		if b >= 'A' && b <= 'Z' {
			b += 'a' - 'A'
		}
		if b != lower[i] {
			return false
		}
	}
	return true
}

// IntArg parses argument i as an integer. On failure it writes parseErr and returns false.
func IntArg(r *session.LocalCall, i int, parseErr reply.Error) (int64, bool) {
	n, ok := num.ParseInt(r.Args[i])
	if !ok {
		r.Out.Error(parseErr)
	}
	return n, ok
}

const (
	errTimeoutRange    reply.Error = "ERR timeout is out of range"
	errTimeout         reply.Error = "ERR timeout is not an integer or out of range"
	errNegativeTimeout reply.Error = "ERR timeout is negative"
)

// TimeoutArg parses argument i as a timeout in milliseconds, as Redis does. On failure it writes an error and returns
// false.
func TimeoutArg(r *session.LocalCall, i int) (int64, bool) {
	ms, ok := num.ParseInt(r.Args[i])
	switch {
	case !ok:
		r.Out.Error(errTimeout)
	case ms < 0:
		r.Out.Error(errNegativeTimeout)
	case ms > math.MaxInt64-time.Now().UnixMilli():
		r.Out.Error(errTimeoutRange)
	default:
		return ms, true
	}
	return 0, false
}

// ParseValidatedInt parses an integer that has already been validated.
func ParseValidatedInt(arg []byte) int64 {
	n, _ := num.ParseInt(arg)
	return n
}
