//go:build !linux

package delay

import (
	"os/exec"
	"time"
)

// Run returns ErrUnavailable, because only Linux has network namespaces.
func Run(*exec.Cmd, time.Duration) error { return ErrUnavailable }
