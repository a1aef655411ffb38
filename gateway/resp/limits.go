package resp

import "math"

// These limits match those of redis-server 8.8.0.
const (
	// MaxMultibulk is the largest argument count that a header may announce. A large count costs nothing by itself,
	// because storage only grows as arguments arrive.
	MaxMultibulk = math.MaxInt32
	// UnauthMaxArgs is the maximum argument count before authentication. It is enough for AUTH and HELLO, and limits
	// the memory that an unauthenticated client can hold.
	UnauthMaxArgs = 10
	// UnauthMaxBulk is the maximum size of an argument, in bytes, before authentication.
	UnauthMaxBulk = 16 * 1024
	// MaxInlineSize is the maximum length in bytes of an unterminated line, whether it is an inline command or a
	// multibulk or bulk header.
	MaxInlineSize = 64 * 1024
	// DefaultMaxBulk is the default of proto-max-bulk-len, in bytes.
	DefaultMaxBulk = 512 << 20
	// DefaultMaxQuery is the default of client-query-buffer-limit, in bytes.
	DefaultMaxQuery = 1 << 30
)

// Limits bounds the requests of one connection. The limits are read on each call to [Parser.Next], so CONFIG SET and
// AUTH take effect at the next header.
//
// There are two differences from Redis, which keep memory bounded and make the result independent of how the input is
// split into reads:
//   - A line longer than MaxInline is always rejected. Redis accepts it if its terminator arrives in the same read, and
//     does not limit the length of a bulk header at all.
//   - MaxQuery applies to a whole command. Redis counts only the bytes that it has not yet split into arguments.
type Limits struct {
	// MaxArgs is the largest argument count that a header may announce.
	MaxArgs int
	// MaxBulk is the maximum size of an argument in bytes (proto-max-bulk-len).
	MaxBulk int64
	// MaxInline is the maximum length of a line in bytes, excluding its terminator.
	MaxInline int
	// MaxQuery is the maximum size of a multibulk command in bytes (client-query-buffer-limit). A caller has to buffer
	// at most MaxQuery + MaxInline bytes of a partial command, plus its last read.
	MaxQuery int64
	// Unauthenticated additionally enforces UnauthMaxArgs and UnauthMaxBulk.
	Unauthenticated bool
}

// DefaultLimits returns the limits of redis-server's default configuration.
func DefaultLimits() Limits {
	return Limits{
		MaxArgs:   MaxMultibulk,
		MaxBulk:   DefaultMaxBulk,
		MaxInline: MaxInlineSize,
		MaxQuery:  DefaultMaxQuery,
	}
}

// checkCount validates the argument count of a multibulk header.
func (l *Limits) checkCount(count int64) *ProtocolError {
	switch {
	case count > int64(l.MaxArgs):
		return ErrMultibulkLength
	case l.Unauthenticated && count > UnauthMaxArgs:
		return ErrUnauthMultibulk
	}
	return nil
}

// checkBulk validates the length in a bulk header.
func (l *Limits) checkBulk(length int64) *ProtocolError {
	switch {
	case length < 0 || length > l.MaxBulk:
		return ErrBulkLength
	case l.Unauthenticated && length > UnauthMaxBulk:
		return ErrUnauthBulk
	}
	return nil
}
