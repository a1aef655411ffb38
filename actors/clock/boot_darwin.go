package clock

import "syscall"

// BootID returns an identifier for the current boot of the machine, or "" if the system does not provide one.
func BootID() string {
	name, _ := syscall.Sysctl("kern.bootsessionuuid")
	return name
}
