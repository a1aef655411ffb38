package clock

import (
	"os"
	"strings"
)

// Boot names this start of the machine, "": the system does not tell. All containers of a
// machine have the same one.
func BootID() string {
	if name := os.Getenv("TROUPE_TEST_BOOT"); name != "" { // for tests of a loss of power
		return name
	}
	b, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(b))
}
