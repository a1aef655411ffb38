package clock

import (
	"os"
	"strings"
)

// systemBootID returns an identifier for the current boot of the machine, or "" if the system does not provide one.
// All containers on a machine share the same ID.
func systemBootID() string {
	b, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(b))
}
