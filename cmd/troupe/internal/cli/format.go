package cli

import (
	"fmt"
	"time"

	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/control"
)

// Plural formats a number with a regular noun, as in "1 shard" and "2 shards".
func Plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// FormatBytes formats a size with a decimal unit.
func FormatBytes(n float64) string { return health.FormatBytes(n) }

// FormatCount formats a number with thousands separators. An unknown (negative) number becomes a dash.
func FormatCount(n int64) string {
	if n < 0 {
		return "-"
	}
	return health.FormatCount(n)
}

// FormatDuration formats a duration in a single unit. A negative duration, which clock skew can cause, is shown as
// zero.
func FormatDuration(d time.Duration) string {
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

// FormatKeys formats a number of keys, which may be control.Unknown.
func FormatKeys(keys int64) string {
	if keys == control.Unknown {
		return "an unknown number of keys"
	}
	if keys == 1 {
		return "1 key"
	}
	return FormatCount(keys) + " keys"
}
