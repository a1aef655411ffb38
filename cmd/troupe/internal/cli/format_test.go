package cli

import (
	"testing"
	"time"
)

func TestNumberFormatting(t *testing.T) {
	for n, want := range map[int64]string{-1: "-", 0: "0", 999: "999", 1000: "1,000", 1234567: "1,234,567"} {
		if got := FormatCount(n); got != want {
			t.Errorf("formatCount(%d) = %s", n, got)
		}
	}
	for d, want := range map[time.Duration]string{
		-time.Second: "0.0 s", 1500 * time.Millisecond: "1.5 s", time.Minute: "60 s", time.Hour: "60 min",
		47 * time.Hour: "47 h", 240 * time.Hour: "10 days",
	} {
		if got := FormatDuration(d); got != want {
			t.Errorf("formatDuration(%v) = %s", d, got)
		}
	}
}
