//go:build !linux

package eventloop

// Retransmitting always returns false on this platform, where TCP state is not inspected.
func Retransmitting(SocketWriter) bool { return false }

// Abort is the same as Close on this platform. Undelivered data is not discarded.
func Abort(c *Conn) { c.Close() }

// EnableProbes does nothing on this platform.
func EnableProbes(*Conn) {}

// Unreachable always returns false on this platform.
func Unreachable(*Conn) bool { return false }

// WriterUnreachable always returns false on this platform.
func WriterUnreachable(SocketWriter) bool { return false }
