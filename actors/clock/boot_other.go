//go:build !linux && !darwin

package clock

// BootID returns "", because this system does not provide a boot identifier.
func BootID() string { return "" }
