package cli

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

// ExitCode is an error that makes the program exit with that code, without a message.
type ExitCode int

func (e ExitCode) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// ShutdownSignals returns the signals that start a shutdown. SIGHUP is included unless the process ignores it, as under
// nohup.
func ShutdownSignals() []os.Signal {
	signals := []os.Signal{syscall.SIGTERM, os.Interrupt}
	if !signal.Ignored(syscall.SIGHUP) {
		signals = append(signals, syscall.SIGHUP)
	}
	return signals
}
