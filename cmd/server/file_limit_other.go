//go:build !linux && !darwin

package server

import "math"

// openFiles returns how many files this process may have open: the system does not
// tell, and refuses what is too much.
func openFiles(int64) int64 { return math.MaxInt64 }
