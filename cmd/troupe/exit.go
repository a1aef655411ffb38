package main

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

// exitCode is an error that makes the program exit with that code, without a message.
type exitCode int

func (e exitCode) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// shutdownSignals returns the signals that start a shutdown. SIGHUP is included unless the process ignores it, as under
// nohup.
func shutdownSignals() []os.Signal {
	signals := []os.Signal{syscall.SIGTERM, os.Interrupt}
	if !signal.Ignored(syscall.SIGHUP) {
		signals = append(signals, syscall.SIGHUP)
	}
	return signals
}
