//go:build !linux

package eventloop

// openFiles returns 0, because descriptors cannot be counted on this platform.
func openFiles() int { return 0 }
