package saga

import "github.com/troupedb/troupe/shard/reply"

// The replies to calls that have failed as a whole.
const (
	// ErrUndone: a defect or a crash has ended the call.
	ErrRolledBack reply.Error = "ERR internal error: the command was stopped and all of it undone"
	// ErrDown: the call needs a shard whose node is down. Nothing was done.
	ErrDown reply.Error = "CLUSTERDOWN The node that has one of the keys is down; nothing was done"
	// ErrOlder: the node of a shard does not know a command that the call needs. Nothing was done.
	ErrUnsupported reply.Error = "ERR A node that this command needs runs an older version of troupe, which does not know it; nothing was done"
	// ErrUnknown: the call may have been carried out.
	ErrUnknown reply.Error = "UNKNOWN The node that has the key went down; it is unknown whether the command was carried out"
)

// Undone tells whether a reply says that the call has failed and nothing was done.
func HadNoEffect(out []byte) bool {
	return reply.Is(out, ErrDown) || reply.Is(out, ErrRolledBack) || reply.Is(out, ErrUnsupported) ||
		reply.Is(out, reply.ErrTooLarge) || reply.Is(out, reply.ErrNotRetried)
}
