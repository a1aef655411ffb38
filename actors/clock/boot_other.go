//go:build !linux && !darwin

package clock

// Boot names this start of the machine, "": the system does not tell.
func Boot() string { return "" }
