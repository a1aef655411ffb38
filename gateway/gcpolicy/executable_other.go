//go:build !linux

package gcpolicy

// program is the parts of memory that show the program's own file, see the Linux version.
type executablePages struct{}

func (*executablePages) release() {}
