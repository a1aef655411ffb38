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

// outputOf runs the program, and returns what it has written.
func outputOf(t *testing.T, args ...string) string {
	t.Helper()
	p := troupe(t, args...)
	<-p.done
	return p.stdout.String()
}

// reading reads some thousand keys a second until stop is called. key names the i-th.
func reading(n *node, key func(i int) string) (stop func()) {
	ctx, cancel := context.WithCancel(n.c.t.Context())
	client := n.client(1)
	var running sync.WaitGroup
	running.Go(func() {
		for i := 0; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			pipe := client.Pipeline()
			for end := i + 200; i < end; i++ {
				pipe.Exists(ctx, key(i))
			}
			_, _ = pipe.Exec(ctx) // only the load counts
		}
	})
	return func() { cancel(); running.Wait() }
}

// plant writes keys with a prefix, and values of a size.
func plant(n *node, prefix string, keys, size int) {
	n.c.t.Helper()
	const batch = 1000
	value := strings.Repeat("x", size)
	for from := 0; from < keys; from += batch {
		words := []string{"MSET"}
		for i := from; i < min(from+batch, keys); i++ {
			words = append(words, fmt.Sprint(prefix, i), value)
		}
		n.order(words...)
	}
}

// TestConsoleKnowsKeys: hot keys, big keys and memory by names are simply there, and a span of time shows what it had.
func TestConsoleKnowsKeys(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	a := c.nodes[0]
	plant(a, "user:", 3000, 1000)
	plant(a, "session:", 1500, 10)
	cart := []string{"HSET", "cart:7"}
	for i := range 100_000 {
		if cart = append(cart, fmt.Sprint(i), "some value"); i%1000 == 999 {
			a.order(cart...)
			cart = cart[:2]
		}
	}
	a.order("CONFIG", "SET", "slowlog-log-slower-than", "1000")
	p := browse(t, a.page()+"#keys")
	p.shows("#names", "3,000\t3.1")
	p.shows("#largest tbody tr:first-child", "cart:7")
	p.shows("main", "of 4,501 keys. Go on")

	began := time.Now()
	stop := reading(a, func(i int) string { return fmt.Sprint("user:", min(i%5, 1)*i) })
	t.Logf("a key with 20 %% of the load topped the list after %v", p.shows("#hot tbody tr:first-child", "user:0").Round(time.Millisecond))
	if err := a.client(1).HGetAll(t.Context(), "cart:7").Err(); err != nil {
		t.Fatal(err)
	}
	stop()
	ended := time.Now().Add(time.Second)
	p.open("speed")
	p.drag(ended.Add(2*time.Second), ended.Add(3*time.Second))
	p.shows("#hot", "No key stands out.")
	if slow := p.eval("slow.innerText"); strings.Contains(slow, "HGETALL") {
		t.Errorf("seconds after it: %s", slow)
	}
	p.drag(began, ended)
	p.shows("#hot", "user:0")
	p.click("#slow a", "HGETALL cart:*")
	p.shows(".open", "hash, 100,000 fields")

	p.open("keys/session:*")
	p.click("#lock", "Read only")
	p.click("#sweep button", "Count them")
	p.shows("#sweep", "This deletes 1,500 keys.")
	p.click("#sweep button", "Delete them")
	p.shows("#sweep", "1,500 keys deleted.")
	if got := a.order("DBSIZE"); got != "3001" {
		t.Errorf("%s keys are left", got)
	}
}

// busyKeys returns a key in each of a node's shards.
func busyKeys(n *node) (keys []string) {
	st := n.view()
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

// TestConsoleShowsWork: a rebalance shows first what it would move, shards move for load and say so, and a drain has a bar
// and ends with the word that the node may be switched off.
func TestConsoleShowsWork(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, "--replication-factor", "1", "--shards", "64") // so many moves take some seconds
	a, b := c.nodes[0], c.nodes[1]
	plant(a, "user:", 20_000, 100)
	p := browse(t, a.page()+"#cluster")
	p.click("#lock", "Read only")
	p.click(".btn", "Preview a rebalance")
	p.shows("h2", "No shard has to move.")

	keys, client := busyKeys(b)[:6], a.client(1)
	if err := client.HotKeysStart(t.Context(), &redis.HotKeysStartArgs{Metrics: []redis.HotKeysMetric{redis.HotKeysMetricCPU}, Count: 3}).Err(); err != nil {
		t.Fatal(err)
	}
	defer reading(b, func(i int) string { return keys[i%len(keys)] })()
	a.order("CONFIG", "SET", "rebalance-min-ops", "100")
	const why = "one node ran many more commands than the other"
	p.shows("main", why)
	p.click(".btn", "Rebalance now")
	p.open("log")
	p.shows("main", "moved from n2 to n1: "+why)
	c.await("the reason in a log, and the other node's keys in HOTKEYS", func() string {
		hot, err := client.HotKeysGet(t.Context()).Result()
		if err != nil || len(hot.ByCPUTime) != 3 || !strings.HasPrefix(hot.ByCPUTime[0].Key, "busy:") || !strings.Contains(a.stderr.String()+b.stderr.String(), why) {
			return fmt.Sprint(hot, err)
		}
		return ""
	})

	p.open("work")
	p.shows("h2", "Nothing is running.")
	p.eval(`new MutationObserver(() => { window.bars += document.querySelector(".wk:has(.bar)")?.innerText }).observe(document.body, { subtree: true, childList: true, characterData: true })`)
	a.order("TROUPE", "DRAIN", b.name)
	p.shows(".lead", "n2 is empty: safe to switch off.")
	for _, want := range []string{"Drain n2", "It leaves the cluster", " s left"} {
		if bars := p.eval("window.bars"); !strings.Contains(bars, want) {
			t.Errorf("no bar has said %q: %s", want, bars)
		}
	}
}
