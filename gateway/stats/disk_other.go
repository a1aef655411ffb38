//go:build !linux && !darwin

package stats

// DiskUsed returns 0, as this system does not tell how full a disk is.
func DiskUsed(string) float64 { return 0 }
