package eventloop

import "testing"

// A loop keeps yielding while yields find more work, and backs off when they do not. It never yields if it has enough
// work or if a client is waiting for a reply.
func TestYielder(t *testing.T) {
	y := yielder{mayYield: true, backoff: 1}
	if y.shouldYield(yieldThreshold) || !y.shouldYield(yieldThreshold-1) {
		t.Error("shouldYield does not respect yieldThreshold")
	}
	tries := 0
	for range 1000 {
		if y.shouldYield(1) {
			tries++
			y.recordResult(0)
		}
	}
	// The gaps between yields are 1, 2, 4, ... 64 wakeups, and 64 from then on.
	if want := 7 + (1000-127-7)/(maxYieldBackoff+1) + 1; tries != want {
		t.Errorf("%d unproductive yields in 1000 wakeups, want %d", tries, want)
	}
	for !y.shouldYield(1) {
	}
	y.recordResult(2)
	for range 10 {
		if !y.shouldYield(1) {
			t.Fatal("the loop backed off after a productive yield")
		}
		y.recordResult(1)
	}
	y.mayYield = false
	if y.shouldYield(1) {
		t.Error("yielded although mayYield is false")
	}
}
