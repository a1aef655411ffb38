package shard_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

var accountingRounds = flag.Int("accounting-rounds", 1,
	"how many random shapes TestAccountingMatchesAllocations tries per type")

// allocated returns the bytes that the process has actually allocated: live objects on the Go heap, plus the pages and
// extents that the pools have handed out. It is independent of the accounting that maxmemory uses.
func allocated() int64 {
	var stats runtime.MemStats
	for last := int64(-1); ; time.Sleep(time.Millisecond) { // Cleanups of earlier tests' arenas may still be running.
		runtime.GC()
		mapped := data.MappedBytes()
		if mapped == last {
			runtime.ReadMemStats(&stats)
			return int64(stats.HeapAlloc) + mapped
		}
		last = mapped
	}
}

// A shape describes a kind of value. Its write function returns the commands for the i-th write to a key. The commands
// add elements of the given size.
type shape struct {
	name             string
	minSize, maxSize int // element size in bytes
	writesPerKey     int // 0 means that all writes go to one key
	write            func(key string, i, size int) [][]string
}

func element(i, size int) string {
	id := strconv.Itoa(i)
	return id + strings.Repeat("x", max(size-len(id), 1))
}

// batch returns a shape.write function that adds n elements with one command.
func batch(name string, n int, args func(i, size int) []string) func(string, int, int) [][]string {
	return func(key string, i, size int) [][]string {
		command := []string{name, key}
		for j := range n {
			command = append(command, args(i*n+j, size)...)
		}
		return [][]string{command}
	}
}

func member(i, size int) []string { return []string{element(i, size)} }
func integer(i, _ int) []string   { return []string{strconv.Itoa(i)} }
func field(i, size int) []string  { return []string{strconv.Itoa(i), element(i, size)} }
func scoredMember(i, size int) []string {
	return []string{strconv.Itoa(i * 7919 % 10007), element(i, size)}
}

func entry(key string, i, size int) []string {
	return []string{"XADD", key, fmt.Sprint(i+1, "-0"), "f", element(i, size)}
}

func createGroup(key, name string) []string {
	return []string{"XGROUP", "CREATE", key, name, "0", "MKSTREAM"}
}

var shapes = []shape{
	{"suggestions", 8, 200, 0, func(key string, i, size int) [][]string {
		return [][]string{{"FT.SUGADD", key, element(i, size), "1", "PAYLOAD", element(i, size)}}
	}},
	{"small strings", 16, 200, 1, batch("SET", 1, member)},
	{"volatile strings", 16, 200, 1, func(key string, i, size int) [][]string {
		return [][]string{{"SET", key, element(i, size), "EX", "1000"}}
	}},
	{"strings on the heap", 4 << 10, 31 << 10, 1, batch("SET", 1, member)},
	{"strings in extents", 32 << 10, 100 << 10, 1, batch("SET", 1, member)},
	{"appended strings", 500, 1000, 20, batch("APPEND", 1, member)},
	{"packed lists", 8, 30, 1, batch("RPUSH", 10, member)},
	{"one list", 8, 200, 0, batch("RPUSH", 50, member)},
	{"many long lists", 50, 200, 2, batch("LPUSH", 50, member)},
	{"a list of large elements", 9 << 10, 60 << 10, 0, batch("RPUSH", 1, member)},
	{"packed hashes", 8, 60, 1, batch("HSET", 10, field)},
	{"one hash", 8, 100, 0, batch("HSET", 50, field)},
	{"many hash tables", 65, 100, 1, batch("HSET", 2, field)},
	{"integer sets", 1, 1, 1, batch("SADD", 100, integer)},
	{"one set", 8, 30, 0, batch("SADD", 50, member)},
	{"many set tables", 8, 30, 1, batch("SADD", 2, member)},
	{"packed sorted sets", 8, 60, 1, batch("ZADD", 10, scoredMember)},
	{"one sorted set", 8, 30, 0, batch("ZADD", 50, scoredMember)},
	{"many rank trees", 65, 100, 1, batch("ZADD", 3, scoredMember)},
	{"one stream", 50, 500, 0, func(key string, i, size int) [][]string { return [][]string{entry(key, i, size)} }},
	{"many streams", 8, 100, 1, func(key string, i, size int) [][]string { return [][]string{entry(key, i, size)} }},
	{"consumer groups", 8, 500, 100, func(key string, i, size int) [][]string {
		return [][]string{createGroup(key, element(i, size))}
	}},
	{"consumers", 8, 500, 100, func(key string, i, size int) [][]string {
		return [][]string{createGroup(key, "g"), {"XGROUP", "CREATECONSUMER", key, "g", element(i, size)}}
	}},
	{"pending entries", 1, 8, 1000, func(key string, i, size int) [][]string {
		id := fmt.Sprint(i+1, "-0")
		return [][]string{
			entry(key, i, size), createGroup(key, "g"),
			{"XCLAIM", key, "g", fmt.Sprint("c", i%7), "0", id, "FORCE", "JUSTID"},
		}
	}},
}

// TestAccountingMatchesAllocations writes values of each type and encoding until the node rejects writes. At that
// point, the process must have allocated about maxmemory. Deleting the keys must immediately allow writes again and
// return the accounting to its baseline.
func TestAccountingMatchesAllocations(t *testing.T) {
	slowtest.BeforeMerge(t)
	for _, s := range shapes {
		for range *accountingRounds {
			size := s.minSize + rand.IntN(s.maxSize-s.minSize+1)
			t.Run(fmt.Sprintf("%s of %d bytes", s.name, size), func(t *testing.T) { checkAccounting(t, s, size) })
		}
	}
}

func checkAccounting(t *testing.T, s shape, size int) {
	const limit = 3 << 20
	n := newLimitedNode(t, 1, keyspace.NoEviction, limit, nil)
	defer n.close()
	n.cfg.Notify = 0
	n.do("SET", "first", "key") // This allocates the slot directory, which is overhead.
	n.do("GETDEL", "first")
	baseline, before := n.used(), allocated()

	keys := 0
	for i, full := 0, false; !full; i++ {
		if i*size > 2*limit {
			t.Fatalf("%d writes were accepted without reaching maxmemory", i)
		}
		if keys = 1; s.writesPerKey > 0 {
			keys = i/s.writesPerKey + 1
		}
		for _, command := range s.write(fmt.Sprint("key", keys), i, size) {
			got := n.do(command...)
			if full = full || got == "-OOM"; !full && got[0] == '-' && !strings.HasPrefix(got, "-BUSYGROUP") {
				t.Fatalf("%s: %s", command[0], got)
			}
		}
	}
	// The actual allocation may exceed the count, because pages are only partly filled and extent sizes are rounded up
	// in steps of an eighth.
	counted, actual := n.used()-baseline, allocated()-before
	if actual < counted*95/100 || actual > counted*115/100 {
		t.Errorf("%d bytes are counted, but %d are allocated", counted, actual)
	}
	t.Logf("allocated / counted = %.3f", float64(actual)/float64(counted))

	for i := range keys {
		n.do("~del", fmt.Sprint("key", i+1))
	}
	if got := n.do("SET", "first", "key"); got != "+OK" {
		t.Errorf("SET after deleting all keys = %s, want +OK", got)
	}
	n.do("GETDEL", "first")
	n.shards[0].TestingCall(func(e *engine.Engine) {
		for e.Tick(n.now) {
		}
	})
	if remaining := n.used() - baseline; remaining != 0 {
		t.Errorf("%d bytes are still counted after deleting everything", remaining)
	}
	if remaining := allocated() - before; remaining > limit/20 {
		t.Errorf("%d bytes are still allocated after deleting everything", remaining)
	}
}
