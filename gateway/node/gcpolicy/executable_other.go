//go:build !linux

package gcpolicy

// executablePages does nothing on this platform. See the Linux version.
type executablePages struct{}

func (*executablePages) release() {}
