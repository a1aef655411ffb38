package robustness

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
)

// repeatLines sends commands, which are separated by bars, after each interval until stop is called.
func repeatLines(t *testing.T, addr string, interval time.Duration, lines string) (stop func()) {
	conn := dial(t, addr)
	ctx, cancel := context.WithCancel(t.Context())
	var sender sync.WaitGroup
	sender.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(interval):
			}
			if _, err := pipeline(conn, splitCommands(lines)...); err != nil {
				t.Error(err)
			}
		}
	})
	stop = func() {
		cancel()
		sender.Wait()
	}
	t.Cleanup(stop)
	return stop
}

func TestSwitchNoticesSlowWriterWithoutNotifications(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	node, source := startNode(t).Addr, target.StartRedis8(t).Addr
	runLines(t, source, "XGROUP CREATE jobs workers 0 MKSTREAM|XGROUP CREATECONSUMER jobs workers w1")
	troupeImport(t, node, 0, "are equal", restrictSource(t, "EA", source))
	repeatLines(t, source, time.Second, "XREADGROUP GROUP workers w1 COUNT 1 NOACK STREAMS jobs >")
	troupeImport(t, node, 1, "(XREADGROUP)", "switch")
}

func TestSwitchCopiesHashWithExpiringFieldsRarely(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	node, source := startNode(t).Addr, target.StartRedis8(t, "--hz", "500").Addr
	mustDoAt(t, source, "EVAL", `for i = 1, 20000 do redis.call('HSETEX', 'h', 'PX', 2*i, 'FIELDS', 1, i, i) end`, "0")
	runLines(t, source, "HSET h kept 1 deleted 2")
	troupeImport(t, node, 0, "are equal", restrictSource(t, "EA", source))
	runLines(t, source, "CONFIG SET notify-keyspace-events E|HDEL h deleted|CONFIG SET notify-keyspace-events EA|"+
		"CONFIG RESETSTAT")
	troupeImport(t, node, 0, "Switched", "switch")
	// One copy repairs the hash, and up to three exact reads verify its length.
	_, counts, _ := strings.Cut(string(mustDoAt(t, source, "INFO", "commandstats").Text), "cmdstat_dump:")
	var dumps int
	if _, err := fmt.Sscanf(counts, "calls=%d", &dumps); err != nil || dumps > 4 {
		t.Errorf("the hash was dumped %d times (%v)", dumps, err)
	}
	t.Log("dumps:", dumps)
	expectReply(t, node, "1", "HEXISTS", "h", "kept")
	expectReply(t, node, "0", "HEXISTS", "h", "deleted")
	expectReply(t, node, "0", "HEXISTS", "h", "1500")
}

func TestSwitchToleratesHeartbeatsAndReaders(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	const interval = 20 * time.Millisecond
	c, source := startCluster(t, 2), target.StartRedis8(t).Addr
	runLines(t, source, "RPUSH list 2 1|GEOADD places 1 1 a")
	troupeImport(t, c.nodes[0].addr(), 0, "are equal", restrictSource(t, "EA", source))
	node, args := c.nodes[1].addr(), []string{"switch", "--ignore", "beat:*", "--ignore", "ticks"}
	repeatLines(t, source, interval, "SET ElastiCacheMasterReplicationTimestamp 1|SETEX beat:1 1000 1|INCR ticks|"+
		"SORT list|GEORADIUS places 1 1 1 km|BITFIELD bits GET u8 0|GETEX missing")
	troupeImport(t, node, 1, "pass --ignore", "switch")

	// With these events, only the counters reveal SORT with STORE.
	runLines(t, source, "CONFIG SET notify-keyspace-events E$")
	for line, evidence := range map[string]string{"SET other 1": "set other", "SORT list STORE sorted": "SORT"} {
		stop := repeatLines(t, source, interval, line)
		troupeImport(t, node, 1, evidence, args...)
		stop()
	}
	runLines(t, source, "CONFIG SET notify-keyspace-events E")
	troupeImport(t, node, 1, "SETEX", args...)

	runLines(t, source, "CONFIG SET notify-keyspace-events EA")
	troupeImport(t, node, 0, "may lack their latest writes", args...)
	expectReply(t, node, "4", "EXISTS", "other", "sorted", "beat:1", "ticks")
}

func TestSwitchIgnoresHeartbeatsWithExpiry(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	const interval = 50 * time.Millisecond
	node, source, args := startNode(t).Addr, target.StartRedis8(t).Addr, []string{"switch", "--ignore", "hb*"}
	runLines(t, source, "SET other 1")
	troupeImport(t, node, 0, "are equal", restrictSource(t, "E$h", source))
	repeatLines(t, source, interval, "HSETEX hb1 EX 900 FIELDS 2 a b c d|MSET hb2 1 hb3 1|"+
		"INCREX hb4 EX 900|INCREX hb5 BYFLOAT 0.5|HGETEX hb1 EX 900 FIELDS 1 a|HPEXPIRE hb1 900000 FIELDS 1 c")
	for line, want := range map[string]string{
		"MSETEX 2 hb2 1 other 1 EX 900": "set other", "GETEX other EX 900": "(GETEX)",
		"SORT list": "either read or write (SORT)", "SADD hb6 a": "--ignore cannot excuse",
	} {
		stop := repeatLines(t, source, interval, line)
		troupeImport(t, node, 1, want, args...)
		stop()
	}
	runLines(t, source, "CONFIG SET notify-keyspace-events EA")
	repeatLines(t, source, interval, "SET hb7 1|GETEX hb7 EX 900|GETEX hb7 PERSIST|DELEX hb7|ZADD hb8 INCR 1 a|"+
		"BITFIELD hb9 INCRBY u32 0 1|MSETEX 2 hb2 1 hb3 1 EX 900")
	troupeImport(t, node, 0, "Switched", args...)
}

// The surplus notification of the heartbeat hides the deletion of a, which sends none with these events.
func TestSwitchWarnsOfIgnoredCalls(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	node, source := startNode(t).Addr, target.StartRedis8(t).Addr
	runLines(t, source, "SET a 1")
	troupeImport(t, node, 0, "are equal", restrictSource(t, "E$", source))
	mustDoAt(t, node, "TROUPE", "IMPORT", "COMPARE", "hb")
	eventuallySlow(t, "the comparison", func() bool { return importStatus(t, node).Check.Done })
	runLines(t, source, "PUBLISH __keyevent@0__:set hb|SET a 2 PXAT 1")
	status := string(mustDoAt(t, node, "TROUPE", "IMPORT", "SWITCH").Text)
	if !strings.Contains(status, "a write to another key may be missing") {
		t.Errorf("the switch did not warn: %s", status)
	}
}

func TestSwitchExplainsUncertainCalls(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	const heartbeat, setEvents = "MSET hb1 1 hb2 1|", "CONFIG SET notify-keyspace-events "
	for want, c := range map[string]struct{ events, lines string }{
		"ran CONFIG":            {"EA", heartbeat + "MULTI|" + setEvents + "E|SET a 2|" + setEvents + "EA|EXEC"},
		"MSET and its variants": {"E$", heartbeat + "SET a 2 PXAT 1"},
		"PFCOUNT":               {"EA", "PFCOUNT h|GETEX a"},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			node, source := startNode(t).Addr, target.StartRedis8(t).Addr
			runLines(t, source, "SET a 1|PFADD h x")
			troupeImport(t, node, 0, "are equal", restrictSource(t, c.events, source))
			mustDoAt(t, node, "TROUPE", "IMPORT", "COMPARE", "hb*")
			eventuallySlow(t, "the comparison", func() bool { return importStatus(t, node).Check.Done })
			if _, err := pipeline(dial(t, source), splitCommands(c.lines)...); err != nil {
				t.Fatal(err)
			}
			awaitReply(t, node, want, "TROUPE", "IMPORT", "SWITCH")
			expectReply(t, node, "READONLY", "SET", "a", "3")
		})
	}
}
