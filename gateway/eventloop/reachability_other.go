//go:build !linux

package eventloop

// retransmitting always returns false on this platform, where TCP state is not inspected.
func retransmitting(int) bool { return false }

// discardOnClose does nothing on this platform.
func discardOnClose(int) {}

// enableProbes does nothing on this platform.
func enableProbes(int) {}

// unreachable always returns false on this platform.
func unreachable(int) bool { return false }
