package saga

import "github.com/troupedb/troupe/shard/reply"

// Error replies for calls that failed as a whole.
const (
	// ErrRolledBack means that a bug or a crash aborted the call.
	ErrRolledBack reply.Error = "ERR internal error: the command was aborted and rolled back"
	// ErrDown means that the call needs a shard whose primary is down. The call had no effect.
	ErrDown reply.Error = "CLUSTERDOWN The primary for one of the keys is down; the command had no effect"
	// ErrUnsupported means that the primary of a shard does not support a command that the call needs. The call had no
	// effect.
	ErrUnsupported reply.Error = "ERR This command needs a node that runs an older version of Troupe and does not " +
		"support it; the command had no effect"
	// ErrUnknown means that the call may or may not have been executed.
	ErrUnknown reply.Error = "UNKNOWN The primary for one of the keys went down; the command may or may not have " +
		"been executed"
)

// HadNoEffect reports whether a reply says that the call failed without any effect.
func HadNoEffect(out []byte) bool {
	return reply.Is(out, ErrDown) || reply.Is(out, ErrRolledBack) || reply.Is(out, ErrUnsupported) ||
		reply.Is(out, reply.ErrTooLarge) || reply.Is(out, reply.ErrNotRetried)
}
