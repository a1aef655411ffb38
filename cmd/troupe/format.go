package main

import (
	"fmt"
	"time"

	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/control"
)

func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// formatBytes formats a size with a decimal unit.
func formatBytes(n float64) string { return health.FormatBytes(n) }

// formatCount formats a number with thousands separators. An unknown (negative) number becomes a dash.
func formatCount(n int64) string {
	if n < 0 {
		return "-"
	}
	return health.FormatCount(n)
}

// formatDuration formats a duration in a single unit. A negative duration, which clock skew can cause, is shown as
// zero.
func formatDuration(d time.Duration) string {
	d = max(d, 0)
	switch {
	case d < 10*time.Second:
		return fmt.Sprintf("%.1f s", d.Seconds())
	case d < 2*time.Minute:
		return fmt.Sprintf("%.0f s", d.Seconds())
	case d < 2*time.Hour:
		return fmt.Sprintf("%.0f min", d.Minutes())
	case d < 48*time.Hour:
		return fmt.Sprintf("%.0f h", d.Hours())
	}
	return fmt.Sprintf("%.0f days", d.Hours()/24)
}

// formatKeys formats a number of keys, which may be control.Unknown.
func formatKeys(keys int64) string {
	if keys == control.Unknown {
		return "an unknown number of keys"
	}
	if keys == 1 {
		return "1 key"
	}
	return formatCount(keys) + " keys"
}
