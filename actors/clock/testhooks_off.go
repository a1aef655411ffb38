//go:build linux && !testhooks

package clock

// testBootID returns "", because only builds with the tag testhooks can simulate a power failure.
func testBootID() string { return "" }
