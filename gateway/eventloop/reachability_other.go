//go:build !linux

package eventloop

// Unanswered is false where the system is not asked whether it has had to send again what was written to a wire.
func Retransmitting(SocketWriter) bool { return false }

// Abort is Close where the system is not told to drop what it has not got across yet.
func Abort(c *Conn) { c.Close() }

// Probe does nothing where the system is not asked whether the way to a machine is lost.
func EnableProbes(*Conn) {}

// Lost is false there.
func Unreachable(*Conn) bool { return false }

// WireLost is Lost for a wire.
func WriterUnreachable(SocketWriter) bool { return false }
