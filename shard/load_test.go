package shard_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
)

func TestSplitPoints(t *testing.T) {
	c := enginetest.New(t, shard.Commands())
	h := spawn(t, c.Engine)
	run := func(n int, command func(i int) string) shard.SplitPoints {
		locked(h, func() {
			for i := range n {
				c.Do(command(i))
				if i%100 == 0 {
					c.Now += 100
					c.Engine.Tick(c.Now)
				}
			}
		})
		h.RefreshSplitPoints(c.Now)
		h.UsedMemory() // This waits for the measurement.
		return h.SplitPoints(1)
	}
	if p := run(0, nil); p != (shard.SplitPoints{}) {
		t.Errorf("empty shard: %+v", p)
	}
	p := run(12_000, func(i int) string {
		if key := fmt.Sprint("k", i); slot.Of([]byte(key)) < 4000 {
			return fmt.Sprintf("SET %s %02000d", key, i)
		}
		return fmt.Sprintf("SET k%d v", i)
	})
	if p.ByBytes.At < 1800 || p.ByBytes.At > 2400 || p.ByCommands.At < 7200 || p.ByCommands.At > 9200 {
		t.Errorf("uniform commands, with large values below slot 4000: %+v", p)
	}
	p = run(12_000, func(i int) string {
		if i%4 == 0 {
			return fmt.Sprint("GET k", i)
		}
		return fmt.Sprintf("RPUSH hot %02000d", i)
	})
	for _, p := range []keyspace.SplitPoint{p.ByBytes, p.ByCommands} {
		if p.HotKey != "hot" || p.HotSlot != int(slot.Of([]byte("hot"))) || math.Abs(p.HotShare-0.75) > 0.1 {
			t.Errorf("one key with three quarters of the weight: %+v", p)
		}
	}
}

func TestBusy(t *testing.T) {
	h := spawn(t, enginetest.New(t, shard.Commands()).Engine)
	for range 500 {
		locked(h, h.SampleBusy)
		h.SampleBusy()
	}
	if busy := h.Busy(); math.Abs(busy-0.5) > 0.01 {
		t.Errorf("Busy() = %v, want 0.5", busy)
	}
}
