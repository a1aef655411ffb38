//go:build !linux && !darwin

package clock

// systemBootID returns "", because this system does not provide a boot identifier.
func systemBootID() string { return "" }
