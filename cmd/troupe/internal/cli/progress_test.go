package cli

import (
	"strings"
	"testing"
	"time"
)

// TestStartupProgress checks that a starting node prints nothing at first, then reports what it is waiting for, and
// repeats the message periodically.
func TestStartupProgress(t *testing.T) {
	var out strings.Builder
	now := time.Unix(1000, 0)
	report := StartupReporter(&out, func() time.Time { return now })
	for _, c := range []struct {
		after   time.Duration
		message string
		want    string
	}{
		{0, "a", ""},
		{900 * time.Millisecond, "a", ""},
		{200 * time.Millisecond, "a", "Starting: a\n"},
		{200 * time.Millisecond, "b", ""}, // too soon after the previous message
		{900 * time.Millisecond, "b", "Starting: b\n"},
		{14 * time.Second, "b", ""},
		{2 * time.Second, "b", "Still starting after 16 s: b\n"},
		{14 * time.Second, "b", ""},
		{1 * time.Second, "b", "Still starting after 31 s: b\n"},
		{1 * time.Second, "a", "Starting: a\n"},
	} {
		now = now.Add(c.after)
		before := out.String()
		report(c.message)
		if got := strings.TrimPrefix(out.String(), before); got != c.want {
			t.Errorf("after %v, %s: %q, want %q", c.after, c.message, got, c.want)
		}
	}
}
