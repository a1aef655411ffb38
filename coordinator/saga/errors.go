package saga

import "github.com/troupedb/troupe/shard/reply"

// Error replies for calls that failed as a whole.
const (
	// ErrRolledBack means that a bug or a crash aborted the call.
	ErrRolledBack reply.Error = "ERR internal error: the command was aborted and rolled back"
	// ErrDown means that a shard that the call needs is unavailable: its primary is down or unreachable, a key is in
	// doubt, no shard can be the home, or this node has lost its lease. The call had no effect.
	ErrDown reply.Error = "CLUSTERDOWN A shard that the command needs is unavailable; the command had no effect"
	// ErrUnsupported means that a node does not support a command that the call needs. The call had no effect.
	ErrUnsupported reply.Error = "ERR A node must be upgraded to a newer version of Troupe before this command " +
		"can run; the command had no effect"
	// ErrInterrupted means that the call was rolled back after it had sent data to another server; see Tx.Dial.
	ErrInterrupted reply.Error = "IOERR The command was interrupted and rolled back, but the target of MIGRATE may " +
		"have stored the keys"
	// ErrUnknown means that the call may or may not have been executed.
	ErrUnknown reply.Error = "UNKNOWN A failure hid the outcome; the command may or may not have been executed"
)

// HadNoEffect reports whether a reply says that the call failed without any effect.
func HadNoEffect(out []byte) bool {
	return reply.Is(out, ErrDown) || reply.Is(out, ErrRolledBack) || reply.Is(out, ErrUnsupported) ||
		reply.LimitError(out) != ""
}
