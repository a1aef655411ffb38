package clock

import "syscall"

// systemBootID returns an identifier for the current boot of the machine, or "" if the system does not provide one.
func systemBootID() string {
	name, _ := syscall.Sysctl("kern.bootsessionuuid")
	return name
}
