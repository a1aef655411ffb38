//go:build !unix

package nodecmd

import "os/exec"

// setProcessGroup does nothing, because this platform has no process groups.
func setProcessGroup(*exec.Cmd) {}
