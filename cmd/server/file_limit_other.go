//go:build !linux && !darwin

package server

import "math"

// openFileLimit returns the process's open file limit. The limit cannot be queried on this platform, so it is reported
// as unlimited and enforcement is left to the OS.
func openFiles(int64) int64 { return math.MaxInt64 }
