package server_test

import (
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/node/admission"
)

// TestClusterWideSlowlog verifies that any node shows the slow commands and latency events of all nodes, newest first,
// and can reset them all.
func TestClusterWideSlowlog(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	nodes, clients := startStaticCluster(t, 3, 6, false)
	ctx := t.Context()
	if err := clients[0].SlowLogGet(ctx, 1).Err(); err != nil {
		t.Fatal(err)
	}
	expect(t, clients[0], "OK", "CONFIG", "SET", "latency-monitor-threshold", 900, "slowlog-log-slower-than", 900000)
	seconds := []string{"1", "1.0", "1.00"}
	for i, c := range clients {
		limits := *nodes[i].Server.Admission.Limits()
		limits.Debug = admission.DebugAll
		nodes[i].Server.Admission.SetLimits(&limits)
		if err := c.Do(ctx, "DEBUG", "SLEEP", seconds[i]).Err(); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range clients {
		list, err := c.SlowLogGet(ctx, 3).Result()
		if err != nil || len(list) != 3 {
			t.Fatalf("got %d entries, want 3 (error %v)", len(list), err)
		}
		for i, e := range list {
			if want := seconds[2-i]; len(e.Args) != 3 || e.Args[2] != want || e.Duration < 900*time.Millisecond {
				t.Errorf("entry %d is %v, %v, want DEBUG SLEEP %s", i, e.Args, e.Duration, want)
			}
		}
	}
	// Events in the same second are merged.
	if list, err := clients[1].Do(ctx, "LATENCY", "HISTORY", "command").Slice(); len(list) < 2 || err != nil {
		t.Errorf("LATENCY HISTORY: got %v, want at least 2 samples (error %v)", list, err)
	}
	if n, err := clients[1].Do(ctx, "LATENCY", "RESET").Int(); n != 1 || err != nil {
		t.Errorf("LATENCY RESET: got %d, want 1 (error %v)", n, err)
	}
	if list, err := clients[0].Do(ctx, "LATENCY", "LATEST").Slice(); len(list) > 0 || err != nil {
		t.Errorf("LATENCY LATEST after RESET: got %v, want none (error %v)", list, err)
	}
	if err := clients[2].Do(ctx, "SLOWLOG", "RESET").Err(); err != nil {
		t.Fatal(err)
	}
	if n, err := clients[1].Do(ctx, "SLOWLOG", "LEN").Int(); n > 0 || err != nil {
		t.Errorf("SLOWLOG LEN after RESET: got %d, want 0 (error %v)", n, err)
	}
}
