package robustness

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/gateway/resp/client"
)

var (
	importKeys  = flag.Int("import.keys", 0, "number of keys that TestImportSpeed imports (0 skips the test)")
	importNodes = flag.Int("import.nodes", 1, "number of nodes that TestImportSpeed imports into")
)

// TestImportSpeed times an import from a redis-server that is receiving 20,000 writes per second. As a baseline, it
// first times the full sync of a Redis replica. It logs the timings, and fails only if data is lost.
func TestImportSpeed(t *testing.T) {
	if *importKeys == 0 {
		t.Skip("set -import.keys to run this benchmark")
	}
	source := startRedis(t, "--client-output-buffer-limit", "replica 1gb 0 0").Addr
	if _, err := dial(t, source).Do(syncTimeout, "DEBUG", "POPULATE", fmt.Sprint(*importKeys), "key",
		"32"); err != nil {
		t.Fatal(err)
	}
	nodes := startCluster(t, *importNodes).nodes
	var addrs []string
	for _, n := range nodes {
		addrs = append(addrs, n.addr())
	}
	written, start := make(chan int, 1), time.Now()
	go func(c *client.Conn) { written <- writeSteadily(c) }(dial(t, source))
	measure := func(desc string, addrs []string, work func()) {
		start, cpu := time.Now(), cpuSeconds(t, addrs)
		work()
		t.Logf("%s: %.1f s, CPU %.1f s", desc, time.Since(start).Seconds(), cpuSeconds(t, addrs)-cpu)
	}
	replica := startRedis(t)
	measure("redis-server sync", []string{replica.Addr}, func() { replicate(t, replica.Addr, source) })
	replica.Kill()
	measure("Troupe import", addrs, func() {
		troupeImport(t, addrs[0], 0, "replicates every change", "redis://"+source)
	})
	measure("import check", addrs, func() { troupeImport(t, addrs[0], 0, "are equal", "check") })
	t.Log(troupeImport(t, addrs[0], 0, "Switched", "switch"))
	n := <-written
	t.Logf("%.0f writes per second", float64(n*steadyBatch)/time.Since(start).Seconds())
	expectReply(t, addrs[0], fmt.Sprintf(`"%d"`, n), "GET", "batches")
}

const steadyBatch, steadyInterval = 100, 5 * time.Millisecond

// writeSteadily writes batches at a fixed rate until one is rejected, and returns the number that succeeded.
func writeSteadily(c *client.Conn) (batches int) {
	for start := time.Now(); ; batches++ {
		time.Sleep(time.Until(start.Add(time.Duration(batches) * steadyInterval)))
		var text []byte
		for range steadyBatch - 1 {
			text = fmt.Appendf(text, "SET key:%d %032d\r\n", rand.IntN(*importKeys), batches)
		}
		_ = c.SendRaw(append(text, "INCR batches\r\n"...)) // if the write fails, the read below fails too
		for range steadyBatch {
			if v, err := c.Read(syncTimeout); err != nil || v.Kind == client.Error {
				return batches
			}
		}
	}
}

func cpuSeconds(t *testing.T, addrs []string) (sum float64) {
	for _, addr := range addrs {
		for line := range strings.FieldsSeq(string(mustDoAt(t, addr, "INFO", "cpu").Text)) {
			if name, value, _ := strings.Cut(line, ":"); name == "used_cpu_sys" || name == "used_cpu_user" {
				seconds, _ := strconv.ParseFloat(value, 64)
				sum += seconds
			}
		}
	}
	return sum
}
