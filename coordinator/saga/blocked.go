package saga

import (
	"slices"

	"github.com/troupedb/troupe/shard/engine"
)

// Blocked describes a command that is waiting for a key to become ready. Its Waiter is already in each key's wait
// queue. Only the first caller to claim the Waiter may end the wait.
type Blocked struct {
	Waiter  *engine.Waiter
	Keys    [][]byte
	DB      int
	Timeout int64 // milliseconds from the call's start, or 0 for none
	// RetryAfter, if not 0, is the number of milliseconds after which the command runs again even if no key is ready.
	RetryAfter int64
	// Positions holds the waiter's place in the queue of each key.
	Positions []uint64
	// Destination is the destination key of a command such as BLMOVE. It is nil for commands that only pop or read.
	Destination []byte
	// Args, if not nil, replaces the call's arguments when it runs again.
	Args [][]byte
	// TimedOut is the reply to send when the timeout expires.
	TimedOut []byte
	// Retry runs the command again, unless the client has received a reply in the meantime. The session sets it
	// when it blocks the client. It is called when one of the waiter's shards has moved, or when RetryAfter has passed.
	Retry func()
}

// RestartUnlessMayBlock must be called by a program that is about to block on the given keys. If the call cannot wait
// where it is running, RestartUnlessMayBlock does not return, and the program is rolled back.
func (m Mode) RestartUnlessMayBlock(keys [][]byte) {
	call := m.t.Call
	if call.Grant != 0 && !m.Coordinated() { // It may be running on the goroutine of the client that has woken it.
		panic(escalate{})
	}
	if call.Block == nil || slices.ContainsFunc(keys, func(key []byte) bool { return !m.Local(key) }) {
		m.ReturnIfDelegated()
	}
}
