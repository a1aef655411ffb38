//go:build !linux

package eventloop

// retransmitting always returns false on this platform, where TCP state is not inspected.
func retransmitting(int) bool { return false }

// Abort is the same as Close on this platform. Undelivered data is not discarded.
func Abort(c *Conn) { c.Close() }

// EnableProbes does nothing on this platform.
func EnableProbes(*Conn) {}

// Unreachable always returns false on this platform.
func Unreachable(*Conn) bool { return false }

// unreachable always returns false on this platform.
func unreachable(int) bool { return false }
