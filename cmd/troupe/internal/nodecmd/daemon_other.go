//go:build !unix

package nodecmd

import (
	"errors"
	"log/slog"
	"os/exec"

	"github.com/troupedb/troupe/cmd/server"
)

func detach(*exec.Cmd) {}

func openSyslog(*server.Config) (slog.Handler, error) { return nil, errors.ErrUnsupported }
