package archiver

import (
	"testing"
	"time"
)

// TestGrowth verifies that neither the first base backups nor the hourly deletions distort an archive's growth.
func TestGrowth(t *testing.T) {
	var g gauge
	for minute := range int64(5 * 24 * 60) {
		size := min(minute, 1)*1e9 + minute - max(minute/60-48, 0)*60 // Retention begins after two days.
		got := g.growth(sample{time.Duration(minute) * time.Minute, size})
		if want, ok := map[int64]int64{1: 0, 3: 1440, 47: 1440, 100: 0}[minute/60]; ok && got != want {
			t.Fatalf("after %d minutes, the growth is %d, want %d", minute, got, want)
		}
	}
}
