package health

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/gateway/node/stats"
)

// MaxLatestDataEvents limits the flushes and restores in a summary, so that they cannot displace all other events.
const MaxLatestDataEvents = 5

// WithDataEvents adds the flushes and restores in a report to events, unless they are already there. The result is
// ordered newest first, and has at most limit events.
func WithDataEvents(events []Event, report *stats.NodeReport, limit int) []Event {
	for _, e := range report.DataEvents {
		if e.User != "" {
			e.Text += ", by user " + stats.Printable(e.User)
		}
		events = append(events, Event{At: e.At, Message: e.Text, Label: e.Label})
	}
	slices.SortFunc(events, func(a, b Event) int {
		return cmp.Or(cmp.Compare(b.At, a.At), cmp.Compare(a.Message, b.Message))
	})
	events = slices.Compact(events)
	return events[:min(len(events), limit)]
}
