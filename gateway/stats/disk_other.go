//go:build !linux && !darwin

package stats

// DiskUsed returns 0, because disk usage is not available on this platform.
func DiskUsed(string) float64 { return 0 }
