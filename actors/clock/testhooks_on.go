//go:build linux && testhooks

package clock

import (
	"os"
)

// simulatedBootID returns the boot ID with which a test simulates a power failure, or "".
func simulatedBootID() string { return os.Getenv("TROUPE_TEST_BOOT") }
