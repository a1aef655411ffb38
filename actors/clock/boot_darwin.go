package clock

import "syscall"

// Boot names this start of the machine, "": the system does not tell.
func BootID() string {
	name, _ := syscall.Sysctl("kern.bootsessionuuid")
	return name
}
