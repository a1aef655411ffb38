package gcpolicy

import (
	"testing"
	"time"
)

func TestBusyNodeTrimsRarely(t *testing.T) {
	var schedule trimSchedule
	s := sample{now: time.Unix(1000, 0)}
	trims := func(commandsPerSample uint64) (n int) {
		for range 3 * busyTrimInterval / sampleInterval {
			s.now, s.commandCount = s.now.Add(sampleInterval), s.commandCount+commandsPerSample
			if schedule.due(&s) {
				n++
			}
		}
		return n
	}
	if busy, idle := trims(1), trims(0); busy != 3 || idle != int(3*busyTrimInterval/sampleInterval) {
		t.Errorf("a busy node trims %d times and an idle one %d times", busy, idle)
	}
}
