package saga

import (
	"github.com/troupedb/troupe/shard/engine"
)

// Blocked describes a command that waits for a key to become ready. Its Waiter is already in the queues of its keys.
// Only the first caller to claim the Waiter may end the wait.
type Blocked struct {
	Waiter  *engine.Waiter
	Keys    [][]byte
	DB      int
	Timeout int64 // milliseconds from the call's start, or 0 for none
	// Resume makes the command run again as a new saga once a key of Waiter.Kind is ready, instead of being served by
	// Waiter.Serve. That key is locked for the saga, so that no other client can overtake it. Resume is meant for moves
	// between lists, where Args[2] of the call is the destination key.
	Resume bool
	// Args, if not nil, replaces the call's arguments when it runs again.
	Args [][]byte
	// TimedOut is the reply to send when the timeout expires.
	TimedOut []byte
	// Retry is set by the code that blocks the client. It runs the command again unless the client has been answered in
	// the meantime. It is called when a shard that queued the waiter has moved.
	Retry func()
}
