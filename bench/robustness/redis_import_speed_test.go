package robustness

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/gateway/client"
)

var (
	importKeys  = flag.Int("import.keys", 0, "how many keys TestImportSpeed imports; 0: it does not run")
	importNodes = flag.Int("import.nodes", 1, "into how many nodes")
)

// TestImportSpeed imports from a redis-server under 20,000 writes a second, after a redis-server as its replica. It reports
// times, and judges only that nothing is lost.
func TestImportSpeed(t *testing.T) {
	if *importKeys == 0 {
		t.Skip("a measurement: give -import.keys")
	}
	source := startRedis(t, "--client-output-buffer-limit", "replica 1gb 0 0").Addr
	if _, err := dial(t, source).Do(syncTimeout, "DEBUG", "POPULATE", fmt.Sprint(*importKeys), "key", "32"); err != nil {
		t.Fatal(err)
	}
	nodes := startCluster(t, *importNodes).nodes
	var addrs []string
	for _, n := range nodes {
		addrs = append(addrs, n.addr())
	}
	written, start := make(chan int, 1), time.Now()
	go func(c *client.Conn) { written <- writeSteadily(c) }(dial(t, source))
	measure := func(what string, addrs []string, work func()) {
		start, cpu := time.Now(), cpuSeconds(t, addrs)
		work()
		t.Logf("%s: %.1f s, CPU %.1f s", what, time.Since(start).Seconds(), cpuSeconds(t, addrs)-cpu)
	}
	replica := startRedis(t)
	measure("redis-server syncs", []string{replica.Addr}, func() { replicate(t, replica.Addr, source) })
	replica.Kill()
	measure("Troupe imports", addrs, func() { troupeImport(t, addrs[0], 0, "follows", "redis://"+source) })
	measure("the check", addrs, func() { troupeImport(t, addrs[0], 0, "are equal", "check") })
	t.Log(troupeImport(t, addrs[0], 0, "Switched", "switch"))
	n := <-written
	t.Logf("%.0f writes a second", float64(n*steadyBatch)/time.Since(start).Seconds())
	expectReply(t, addrs[0], fmt.Sprintf(`"%d"`, n), "GET", "batches")
}

const steadyBatch, steadyInterval = 100, 5 * time.Millisecond

// writeSteadily writes batches until one is refused, and returns how many were not.
func writeSteadily(c *client.Conn) (batches int) {
	for start := time.Now(); ; batches++ {
		time.Sleep(time.Until(start.Add(time.Duration(batches) * steadyInterval)))
		var text []byte
		for range steadyBatch - 1 {
			text = fmt.Appendf(text, "SET key:%d %032d\r\n", rand.IntN(*importKeys), batches)
		}
		_ = c.SendRaw(append(text, "INCR batches\r\n"...)) // else no reply comes
		for range steadyBatch {
			if v, err := c.Read(syncTimeout); err != nil || v.Kind == client.Error {
				return batches
			}
		}
	}
}

func cpuSeconds(t *testing.T, addrs []string) (sum float64) {
	for _, addr := range addrs {
		for line := range strings.FieldsSeq(string(must(t, addr, "INFO", "cpu").Text)) {
			if name, value, _ := strings.Cut(line, ":"); name == "used_cpu_sys" || name == "used_cpu_user" {
				seconds, _ := strconv.ParseFloat(value, 64)
				sum += seconds
			}
		}
	}
	return sum
}
