//go:build unix

package nodecmd

import (
	"os/exec"
	"syscall"
)

// setProcessGroup puts the child in its own process group, so that Ctrl-C reaches only this process, which then stops
// its children.
func setProcessGroup(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }
