//go:build browser

package robustness

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/troupedb/troupe/shard/slot"
)

// startReadLoad reads several thousand keys per second until stop is called. key(i) returns the i-th key to read.
func startReadLoad(n *node, key func(i int) string) (stop func()) {
	ctx, cancel := context.WithCancel(n.c.t.Context())
	client := n.client(1)
	var running sync.WaitGroup
	running.Go(func() {
		for i := 0; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			pipe := client.Pipeline()
			for end := i + 200; i < end; i++ {
				pipe.Exists(ctx, key(i))
			}
			_, _ = pipe.Exec(ctx) // the replies do not matter
		}
	})
	return func() { cancel(); running.Wait() }
}

// writeKeys writes keys with the given prefix and value size.
func writeKeys(n *node, prefix string, keys, size int) {
	n.c.t.Helper()
	const batch = 1000
	value := strings.Repeat("x", size)
	for from := 0; from < keys; from += batch {
		args := []string{"MSET"}
		for i := from; i < min(from+batch, keys); i++ {
			args = append(args, fmt.Sprint(prefix, i), value)
		}
		n.mustDo(args...)
	}
}

// TestConsoleKeyAnalysis checks that the console shows hot keys, large keys and memory by prefix without any setup, and
// that selecting a time range shows the data for that range.
func TestConsoleKeyAnalysis(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	a := c.nodes[0]
	writeKeys(a, "user:", 3000, 1000)
	writeKeys(a, "session:", 1500, 10)
	cart := []string{"HSET", "cart:7"}
	for i := range 100_000 {
		if cart = append(cart, fmt.Sprint(i), "some value"); i%1000 == 999 {
			a.mustDo(cart...)
			cart = cart[:2]
		}
	}
	a.mustDo("CONFIG", "SET", "slowlog-log-slower-than", "1000")
	page := openTab(t, a.consoleURL()+"#keys")
	page.awaitText("#memory-by-prefix", "3,000\t3.1")
	page.awaitText("#largest-keys tbody tr:first-child", "cart:7")
	page.awaitText("#scan-status", "of 4,501. Counts")

	start := time.Now()
	stop := startReadLoad(a, func(i int) string { return fmt.Sprint("user:", min(i%5, 1)*i) })
	t.Logf("a key with 20%% of the load topped the list after %v",
		page.awaitText("#hot-keys tbody tr:first-child", "user:0").Round(time.Millisecond))
	if err := a.client(1).HGetAll(t.Context(), "cart:7").Err(); err != nil {
		t.Fatal(err)
	}
	stop()
	ended := time.Now().Add(time.Second)
	page.open("performance")
	page.drag(ended.Add(2*time.Second), ended.Add(3*time.Second))
	page.awaitText("#hot-keys", "No hot keys.")
	if slow := page.eval(`document.querySelector("#slow-commands").innerText`); strings.Contains(slow, "HGETALL") {
		t.Errorf("a later time range shows the slow command: %s", slow)
	}
	page.drag(start, ended)
	page.awaitText("#hot-keys", "user:0")
	page.click("#slow-commands a", "HGETALL cart:*")
	page.awaitText(".key-value", "hash, 100,000 fields")

	page.open("keys/session:*")
	page.click("#lock", "Read-only")
	page.click("#bulk-delete button", "Delete matching keys")
	page.confirm("Delete 1,500 keys in database 0?", "Delete keys")
	page.awaitText("#bulk-delete", "1,500 keys deleted in database 0.")
	if got := a.mustDo("DBSIZE"); got != "3001" {
		t.Errorf("%s keys remain, want 3001", got)
	}
}

// keyPerShard returns one key in each shard for which n is the primary.
func keyPerShard(n *node) (keys []string) {
	st := n.mustStatus()
	for _, s := range st.Shards {
		for i := 0; s.Primary == st.Self; i++ {
			key := fmt.Sprint("busy:", i)
			if at := int(slot.Of([]byte(key))); at >= s.FirstSlot && at <= s.LastSlot {
				keys = append(keys, key)
				break
			}
		}
	}
	return keys
}

// TestConsoleShowsTasks checks that the console previews a rebalance, explains load-based shard moves, shows the
// progress of a drain, and reports when the drained node can be stopped.
func TestConsoleShowsTasks(t *testing.T) {
	t.Parallel()
	// With 64 shards, a drain takes a few seconds.
	c := startCluster(t, 2, "--replication-factor", "1", "--shards", "64")
	a, b := c.nodes[0], c.nodes[1]
	writeKeys(a, "user:", 20_000, 100)
	page := openTab(t, a.consoleURL()+"#cluster")
	page.click("#lock", "Read-only")
	page.click(".button", "Preview rebalance")
	page.awaitText("h2", "The shards are balanced.")

	keys, client := keyPerShard(b)[:6], a.client(1)
	if err := client.HotKeysStart(t.Context(),
		&redis.HotKeysStartArgs{Metrics: []redis.HotKeysMetric{redis.HotKeysMetricCPU}, Count: 3}).Err(); err != nil {
		t.Fatal(err)
	}
	defer startReadLoad(b, func(i int) string { return keys[i%len(keys)] })()
	a.mustDo("CONFIG", "SET", "rebalance-min-ops", "100")
	const reason = "evening out command load"
	page.awaitText("main", reason)
	page.click(".button", "Rebalance now")
	page.open("log")
	page.awaitText("main", "moved from n2 to n1: "+reason)
	c.await("the reason to be logged and HOTKEYS to include the other node's keys", func() string {
		hot, err := client.HotKeysGet(t.Context()).Result()
		if err != nil || len(hot.ByCPUTime) != 3 || !strings.HasPrefix(hot.ByCPUTime[0].Key, "busy:") ||
			!strings.Contains(a.stderr.String()+b.stderr.String(), reason) {
			return fmt.Sprint(hot, err)
		}
		return ""
	})

	page.open("tasks")
	page.awaitText("h2", "No tasks are running.")
	page.eval(`new MutationObserver(() => { window.bars += document.querySelector(".task:has(.progress)")?.innerText ` +
		`}).observe(document.body, { subtree: true, childList: true, characterData: true })`)
	a.mustDo("TROUPE", "DRAIN", b.name)
	page.awaitText(".screen-header", "n2 is drained and safe to stop.")
	for _, want := range []string{"Drain n2", "The node is leaving", " s left"} {
		if bars := page.eval("window.bars"); !strings.Contains(bars, want) {
			t.Errorf("no progress bar showed %q: %s", want, bars)
		}
	}
}
