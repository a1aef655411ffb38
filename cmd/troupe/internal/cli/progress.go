package cli

import (
	"fmt"
	"io"
	"time"
)

const (
	// startupQuietPeriod is how long a startup may take before progress is reported.
	startupQuietPeriod = time.Second
	// startupRepeatInterval is how often an unchanged progress message is repeated.
	startupRepeatInterval = 15 * time.Second
	// startupMinInterval is the minimum time between two progress messages.
	startupMinInterval = time.Second
)

// StartupReporter returns a function that prints what a starting node is waiting for. It prints nothing during a fast
// startup, and periodically repeats a message that has not changed.
func StartupReporter(w io.Writer, now func() time.Time) func(string) {
	began := now()
	var last, since time.Time
	lastMessage := ""
	return func(message string) {
		at := now()
		switch {
		case at.Sub(began) < startupQuietPeriod || at.Sub(last) < startupMinInterval:
		case message != lastMessage:
			lastMessage, since, last = message, at, at
			fmt.Fprintf(w, "Starting: %s\n", message)
		case at.Sub(last) >= startupRepeatInterval:
			last = at
			fmt.Fprintf(w, "Still starting after %.0f s: %s\n", at.Sub(since).Seconds(), message)
		}
	}
}
