//go:build linux && !testhooks

package clock

// simulatedBootID returns "", because only builds with the tag testhooks can simulate a power failure.
func simulatedBootID() string { return "" }
