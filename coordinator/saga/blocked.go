package saga

import (
	"github.com/troupedb/troupe/shard/engine"
)

// Blocked is a command that waits for a key to become ready. It is already in the queues of its
// keys. Only who claims its Waiter first may end it.
type Blocked struct {
	Waiter  *engine.Waiter
	Keys    [][]byte
	DB      int
	Timeout int64 // milliseconds from the call's time on, 0: none
	// Resume makes the command run again, as a saga of its own, once a key of Waiter.Kind is
	// ready. That key is locked for the saga, so that nobody overtakes it. Waiter.Serve is not
	// used then. It is for moves between lists: the call's Args[2] is the key that it fills.
	Resume bool
	// Args, if not nil, are the call's when it runs again.
	Args [][]byte
	// TimedOut is the reply when the time is up.
	TimedOut []byte
	// Anew is set by who makes the client wait. It runs the command again unless the client has been answered meanwhile: a shard
	// that has put the waiter into a queue is not where it was.
	Retry func()
}
