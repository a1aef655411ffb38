package pace

import (
	"math"
	"testing"
	"time"
)

// TestShareOfTime verifies the share of the time that the work uses, on a simulated clock whose sleeps take whole
// milliseconds. The share must not depend on the size of the chunks.
func TestShareOfTime(t *testing.T) {
	const factor, busyShare = 4, 0.2
	for _, c := range []struct {
		chunk, commandInterval time.Duration
		want                   float64
	}{
		{40 * time.Microsecond, 50 * time.Microsecond, busyShare},
		{40 * time.Microsecond, time.Millisecond, busyShare},
		{2 * time.Millisecond, 50 * time.Microsecond, busyShare},
		{maxPause, time.Millisecond, 0.5},
		{40 * time.Microsecond, time.Hour, 1},
	} {
		pacer := Pacer{Factor: factor}
		var elapsed, copying time.Duration
		for began := time.Unix(0, 0); elapsed < 10*time.Second; copying += c.chunk {
			start := began.Add(elapsed)
			elapsed += c.chunk
			pause := pacer.AfterChunk(start, start.Add(c.chunk), uint64(elapsed/c.commandInterval))
			elapsed += (pause + time.Millisecond - 1).Truncate(time.Millisecond)
		}
		if share := copying.Seconds() / elapsed.Seconds(); math.Abs(share-c.want) > 0.01 {
			t.Errorf("chunks of %v and a command every %v: got a share of %.3f, want %.3f", c.chunk, c.commandInterval,
				share, c.want)
		}
	}
}
