package server_test

import (
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
)

// TestHotKeysCoverAllNodes verifies that HOTKEYS sums the traffic of the clients of all nodes, including the replies
// that come from other nodes, and that INFO keysizes sums the keys of all nodes.
func TestHotKeysCoverAllNodes(t *testing.T) {
	t.Parallel()
	_, clients := startCluster(t, 2)
	ctx, value := t.Context(), strings.Repeat("v", 1000)
	for _, c := range clients {
		eventually(t, "the peer connections", func() bool { return c.HotKeysReset(ctx).Err() == nil })
	}
	if err := clients[0].Set(ctx, "\xffkey", value, 0).Err(); err != nil {
		t.Fatal(err)
	}
	start := &redis.HotKeysStartArgs{Metrics: []redis.HotKeysMetric{redis.HotKeysMetricCPU, redis.HotKeysMetricNET}}
	if err := clients[0].HotKeysStart(ctx, start).Err(); err != nil {
		t.Fatal(err)
	}
	for _, c := range clients {
		if got := c.Get(ctx, "\xffkey").Val(); got != value {
			t.Fatalf("GET returned %q", got)
		}
	}
	const request, reply = len("*2\r\n$3\r\nget\r\n$4\r\n\xffkey\r\n"), len("$1000\r\n\r\n") + 1000
	for _, c := range clients {
		hot, err := c.HotKeysGet(ctx).Result()
		if err != nil || len(hot.ByCPUTime) != 1 || len(hot.ByNetBytes) != 1 ||
			hot.ByNetBytes[0].Key != "\xffkey" || hot.ByNetBytes[0].Value != int64(2*(request+reply)) {
			t.Errorf("HOTKEYS GET returned %+v, %v", hot, err)
		}
		if got := c.Info(ctx, "keysizes").Val(); got != "# Keysizes\r\ndb0_distrib_strings_sizes:512=1\r\n" {
			t.Errorf("INFO keysizes returned %q", got)
		}
	}
}
