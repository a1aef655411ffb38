package server_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
)

// TestKeyCountsByClusterSize verifies that DBSIZE and INFO everything are exact at any size. Plain INFO is exact in a
// cluster of eight nodes, and catches up in a larger one.
func TestKeyCountsByClusterSize(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	for _, size := range []int{8, 9} {
		_, clients := startStaticCluster(t, size, 16, false)
		ctx := t.Context()
		for i, c := range clients {
			keys := i + 1
			expect(t, c, "OK", "SET", fmt.Sprint("key", i), "value")
			expect(t, c, "value", "GET", fmt.Sprint("key", i))
			expect(t, c, fmt.Sprint(keys), "DBSIZE")
			isCurrent := func(sections ...string) bool {
				text := c.Info(ctx, sections...).Val()
				return strings.Contains(text, fmt.Sprintf("db0:keys=%d,", keys)) &&
					strings.Contains(text, fmt.Sprintf("keyspace_hits:%d\r", keys)) &&
					strings.Contains(text, fmt.Sprintf("db0_distrib_strings_sizes:4=%d\r", keys))
			}
			if !isCurrent("everything") {
				t.Errorf("%d nodes: INFO everything at node %d lags", size, i+1)
			}
			if !isCurrent() && size <= 8 {
				t.Errorf("%d nodes: INFO at node %d lags", size, i+1)
			}
			if i == 0 || i == size-1 {
				waitUntil(t, "INFO has caught up", func() bool { return isCurrent() })
			}
		}
	}
}
