package main

import (
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/coreos/go-systemd/v22/daemon"
)

// notify tells systemd of the node's state, if systemd has started it and listens (Type=notify).
func notifySystemd(state string) {
	if _, err := daemon.SdNotify(false, state); err != nil {
		slog.Warn("systemd cannot be told how the node is", "error", err)
	}
}

// withStatus returns a function that calls say, and makes `systemctl status` show the same.
func withSystemdStatus(print func(string)) func(string) {
	var last atomic.Value // a node that waits says the same ten times a second
	return func(what string) {
		if print(what); last.Swap(what) == what {
			return
		}
		notifySystemd("STATUS=" + strings.ReplaceAll(what, "\n", " "))
	}
}
