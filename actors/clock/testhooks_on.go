//go:build linux && testhooks

package clock

import (
	"os"
)

// testBootID returns the boot ID that a test has set to simulate a power failure, or "" if there is none.
func testBootID() string { return os.Getenv("TROUPE_TEST_BOOT") }
