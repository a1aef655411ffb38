//go:build !linux

package eventloop

// openFiles cannot be counted here.
func openFiles() int { return 0 }
