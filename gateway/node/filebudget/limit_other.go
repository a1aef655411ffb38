//go:build !linux && !darwin

package filebudget

import "math"

// openFileLimit returns the process's open file limit. The limit cannot be queried on this platform, so it is reported
// as unlimited and enforcement is left to the OS.
func openFileLimit(int64) int64 { return math.MaxInt64 }
