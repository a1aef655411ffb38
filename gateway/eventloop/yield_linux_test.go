package eventloop

import "testing"

// A loop keeps yielding while that finds more work, and backs off when it does not. It never yields if it has enough
// work or if a client is waiting for a reply.
func TestYielder(t *testing.T) {
	c := yielder{mayYield: true, backoff: 1}
	if c.shouldYield(yieldThreshold) || !c.shouldYield(yieldThreshold-1) {
		t.Error("shouldYield does not respect yieldThreshold")
	}
	tries := 0
	for range 1000 {
		if c.shouldYield(1) {
			tries++
			c.recordResult(0)
		}
	}
	// The gaps between yields are 1, 2, 4, ... 64 wakeups, and 64 from then on.
	if want := 7 + (1000-127-7)/(maxYieldBackoff+1) + 1; tries != want {
		t.Errorf("%d unproductive yields in 1000 wakeups, want %d", tries, want)
	}
	for !c.shouldYield(1) {
	}
	c.recordResult(2)
	for range 10 {
		if !c.shouldYield(1) {
			t.Fatal("no yield after a productive one")
		}
		c.recordResult(1)
	}
	c.mayYield = false
	if c.shouldYield(1) {
		t.Error("yielded although mayYield is false")
	}
}
