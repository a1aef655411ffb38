package nodecmd

import (
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/coreos/go-systemd/v22/daemon"
)

// notifySystemd sends a state update to systemd, if the node runs as a Type=notify service.
func notifySystemd(state string) {
	if _, err := daemon.SdNotify(false, state); err != nil {
		slog.Warn("cannot notify systemd", "error", err)
	}
}

// withSystemdStatus wraps a function that prints messages, so that each message also appears in `systemctl status`.
func withSystemdStatus(print func(string)) func(string) {
	var last atomic.Value // a waiting node repeats its message ten times per second
	return func(message string) {
		print(message)
		if last.Swap(message) == message {
			return
		}
		notifySystemd("STATUS=" + strings.ReplaceAll(message, "\n", " "))
	}
}
