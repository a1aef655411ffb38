package wire

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/command"
)

// Blocked is the response to a call that has waited on its owner without being served. The call has taken nothing, and
// its client's node is responsible for the rest of the wait.
type Blocked struct {
	// Request is the call, with the arguments with which it must run again.
	Request Request
	// Keys holds the keys in whose queues the waiter Request.Waiter is, and Positions its place in each.
	Keys      [][]byte
	Positions []uint64
	// Epoch is that of the topology under which the waiter was queued. It is 0 if the waiter is no longer queued.
	Epoch uint64
	// Waited is how long the call has waited. Timeout includes that time, and RetryAfter is the time after which the
	// call must run again even if no key is ready. All are in milliseconds, and the last two are 0 for never.
	Waited, Timeout, RetryAfter int64
	FailsIfDeleted              bool   // see engine.Waiter
	TimedOut                    []byte // the reply for when the timeout expires
}

// AppendBlocked appends the encoding of b to dst.
func AppendBlocked(dst []byte, b *Blocked) []byte {
	dst = appendArgs(dst, b.Keys)
	for _, position := range b.Positions {
		dst = binary.AppendUvarint(dst, position)
	}
	for _, n := range []uint64{b.Epoch, uint64(b.Waited), uint64(b.Timeout), uint64(b.RetryAfter)} {
		dst = binary.AppendUvarint(dst, n)
	}
	dst = appendBytes(appendBool(dst, b.FailsIfDeleted), b.TimedOut)
	return AppendRequest(dst, &b.Request)
}

// ParseBlocked decodes a Blocked, which aliases content. The error is ErrMalformed.
func ParseBlocked(content []byte, table *command.Table) (*Blocked, error) {
	in := reader{b: content}
	b := &Blocked{Keys: in.args(nil)}
	for range b.Keys {
		b.Positions = append(b.Positions, in.uint())
	}
	b.Epoch, b.Waited, b.Timeout, b.RetryAfter = in.uint(), int64(in.uint()), int64(in.uint()), int64(in.uint())
	b.FailsIfDeleted, b.TimedOut = in.upTo(1) == 1, in.bytes()
	if ParseCall(in.b, table, &b.Request) != nil || len(b.Keys) == 0 || b.Request.Waiter == 0 {
		return nil, ErrMalformed
	}
	return b, nil
}
