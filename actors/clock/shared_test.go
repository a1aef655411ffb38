package clock

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSharedTickersTickTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ms = time.Millisecond
		c, began := System(), time.Now()
		expect := func(ticker *Ticker, want time.Duration) {
			t.Helper()
			if got := (<-ticker.C).Sub(began); got != want {
				t.Errorf("tick at %v, want %v", got, want)
			}
		}
		fast := c.NewSharedTicker(100 * ms)
		time.Sleep(30 * ms)
		slow := c.NewSharedTicker(200 * ms)
		expect(fast, 100*ms)
		expect(fast, 200*ms)
		expect(slow, 200*ms)

		// A ticker keeps one tick for a receiver that is late, and drops the others.
		time.Sleep(350 * ms)
		expect(fast, 300*ms)
		expect(fast, 600*ms)

		slow.Reset(500 * ms)
		fast.Stop()
		expect(slow, 1000*ms)
		slow.Stop()
		time.Sleep(time.Second)
		if len(fast.C)+len(slow.C) > 0 || c.shared.timer != nil {
			t.Error("a stopped ticker is still running")
		}
		fast.Reset(100 * ms)
		defer fast.Stop()
		expect(fast, 2100*ms)
	})
}
