package robustness

import (
	"fmt"
	"maps"
	"net"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/redisync/upstream/phases"
)

// importerRules are the rules that the migration guide asks for. They exclude PSYNC, SYNC, CONFIG and CLIENT PAUSE.
const importerRules = "~* &* +@read +@connection +@transaction +info +select +psubscribe +subscribe " +
	"+function|list +cluster|info +cluster|nodes +cluster|slots -client|pause"

// restrictSource makes servers resemble a managed service, and returns the URL for an import from the first one. The
// tests keep the default user.
func restrictSource(t *testing.T, events string, addrs ...string) (url string) {
	for _, addr := range addrs {
		mustDoAt(t, addr, slices.Concat([]string{"ACL", "SETUSER", "importer", "reset", "on", ">secret"},
			strings.Fields(importerRules))...)
		mustDoAt(t, addr, "CONFIG", "SET", "notify-keyspace-events", events)
	}
	return "redis://importer:secret@" + addrs[0]
}

// TestMigrationWithoutPSYNC is like TestMigration, for a source that forbids replication.
func TestMigrationWithoutPSYNC(t *testing.T) {
	slowtest.Nightly(t)
	withEachServer(t, func(t *testing.T, start startFunc) {
		m := migration{T: t, node: startNode(t).Addr, source: start(t).Addr}
		r, url := releaseAt(t, m.source), restrictSource(t, "AKEm", m.source)
		m.eachRound(r.has, func() {
			mustDoAt(t, m.source, "FLUSHALL")
			m.chooseLimits(m.source, slices.Concat(encodingLimits, sourceLimits))
			m.chooseLimits(m.node, encodingLimits)
			m.write(dial(t, m.source), m.random.values())
			stop := m.startWriter()
			defer stop()
			troupeImport(t, m.node, 0, "expect writes to stop for about", url, "--yes")
			stop()
			m.write(dial(t, m.source), m.random.writes())
			troupeImport(t, m.node, 0, "Switched", "switch")
			m.expect("import without PSYNC", m.node, replicated, readAll(t, m.source, replicated))
		})
	})
}

func TestImportFollowsNotifications(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	node, _ := startNodeWithData(t)
	source := startRedis(t, "--rename-command", "PSYNC", "", "--rename-command", "SYNC", "",
		"--rename-command", "CONFIG", "", "--rename-command", "CLIENT", "", "--notify-keyspace-events", "EA").Addr
	fillLarge(t, source)
	stop := startWriters(t, redis.NewClient(&redis.Options{Addr: source}), true)
	out := troupeImport(t, node, 0, "expect writes to stop for about", "redis://"+source, "--yes")
	if strings.Contains(out, "Warning") {
		t.Errorf("the import warned:\n%s", out)
	}
	troupeImport(t, node, 1, "a client wrote to "+source, "switch")
	expectReply(t, node, "must first compare", "TROUPE", "IMPORT", "SWITCH")
	expectReply(t, node, "READONLY", "SET", "a", "b")
	count := stop()
	runLines(t, source, "RENAME {l}list renamed|MOVE {l}set 3|DEL {l}hash|EXPIRE {l}zset 90000")
	awaitEqual(t, "without a comparison", node, source)

	// A write between the comparison and the switch must be noticed too.
	mustDoAt(t, node, "TROUPE", "IMPORT", "COMPARE")
	eventuallySlow(t, "the comparison", func() bool { return importStatus(t, node).Check.Done })
	runLines(t, source, "SWAPDB 3 4")
	expectReply(t, node, "SWAPDB", "TROUPE", "IMPORT", "SWITCH")

	troupeImport(t, node, 0, "The source still accepts writes", "switch")
	awaitEqual(t, "after the switch", node, source)
	expectReply(t, node, fmt.Sprint(count+1), "INCR", "counter")
}

// TestSwitchRepairsUnnotifiedChanges makes every kind of change that the import does not hear of.
func TestSwitchRepairsUnnotifiedChanges(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	node, _ := startNodeWithData(t)
	source := startRedis(t).Addr
	url := restrictSource(t, "", source)
	runLines(t, source, "MSET flushed 1 other 2|MOVE other 5")
	troupeImport(t, node, 0, "no keyspace notification of a write has arrived from "+source, url, "--yes")

	runLines(t, source, "FLUSHALL|MSET changed 1 volatile 2|XADD stream * a b|XGROUP CREATE stream g 0")
	troupeImport(t, node, 0, "copied again or deleted: 5.", "check")
	runLines(t, source, "SET changed 2|EXPIRE volatile 90000|XREADGROUP GROUP g c STREAMS stream >")
	runLines(t, source, "XADD quiet * a b|XGROUP CREATE quiet g 0")
	troupeImport(t, node, 0, "are equal", "check")
	runLines(t, source, "XGROUP CREATECONSUMER quiet g idle")
	fillLarge(t, source)

	stop := startWriters(t, redis.NewClient(&redis.Options{Addr: source}), false)
	troupeImport(t, node, 1, "a client wrote to "+source, "switch")
	stop()
	runLines(t, source, "CONFIG SET notify-keyspace-events EA|SET heard 1")
	awaitReply(t, node, "1", "GET", "heard")
	runLines(t, source, "CLIENT KILL USER importer")
	awaitReply(t, node, "notifications have been lost", "TROUPE", "IMPORT", "STATUS")
	eventuallySlow(t, "the link", func() bool { return importStatus(t, node).Phase == phases.Following })

	troupeImport(t, node, 0, "Switched", "switch")
	awaitEqual(t, "after the switch", node, source)
	expectReply(t, node, "idle", "XINFO", "CONSUMERS", "quiet", "g")
}

// The cluster may have the only copy of the keys that the source has lost.
func TestImportKeepsKeysThatTheSourceLoses(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	c := startWithDirs(t, 1)
	c.expectedError = "import failed"
	node, source := c.nodes[0].addr(), startRedis(t, "--rename-command", "PSYNC", "")
	runLines(t, source.Addr, "SET a precious")
	troupeImport(t, node, 0, "are equal", "redis://"+source.Addr, "--yes")
	source.Kill()
	_, port, _ := net.SplitHostPort(source.Addr)
	startProcess(t, exec.Command("redis-server", "--bind", "127.0.0.1", "--port", port, "--dir", t.TempDir(),
		"--rename-command", "PSYNC", ""))
	awaitReply(t, node, "has restarted or been replaced", "TROUPE", "IMPORT", "STATUS")
	c.nodes[0].terminate()
	c.start(c.nodes...)
	awaitReply(t, node, "the importing node has restarted", "TROUPE", "IMPORT", "STATUS")
	troupeImport(t, node, 1, "not currently following", "switch")
	expectReply(t, node, "precious", "GET", "a")

	masters := startRedisCluster(t, target.StartRedis, 2, 0)
	runLines(t, masters[1].Addr, "SET a precious")
	troupeImport(t, node, 0, "are equal", restrictSource(t, "EA", masters[0].Addr, masters[1].Addr), "--yes")
	runLines(t, masters[1].Addr, "CLUSTER DELSLOTSRANGE 8192 16383")
	masters[1].Kill()
	runLines(t, masters[0].Addr, "CLUSTER FORGET "+masters[1].id+"|CONFIG SET cluster-require-full-coverage no")
	awaitReply(t, node, "8192 slots of the source have no master", "TROUPE", "IMPORT", "STATUS")
	troupeImport(t, node, 1, "not currently following", "switch")
	expectReply(t, node, "precious", "GET", "a")
}

// A reset of the statistics could hide a write that sends no notification.
func TestSwitchNoticesResetStatistics(t *testing.T) {
	t.Parallel()
	node, source := startNode(t).Addr, startRedis(t).Addr
	troupeImport(t, node, 0, "are equal", restrictSource(t, "", source))
	runLines(t, source, "CONFIG RESETSTAT")
	mustDoAt(t, node, "TROUPE", "IMPORT", "COMPARE")
	eventuallySlow(t, "the comparison", func() bool { return importStatus(t, node).Check.Done })
	runLines(t, source, "SET a 1|CONFIG RESETSTAT")
	expectReply(t, node, "statistics were reset", "TROUPE", "IMPORT", "SWITCH")
}

// Redis 8.8 refuses subscriptions when it has reached maxmemory.
func TestImportFullSourceWithoutPSYNC(t *testing.T) {
	t.Parallel()
	node, source := startNode(t).Addr, target.StartRedis8(t).Addr
	url := restrictSource(t, "EA", source)
	runLines(t, source, "SET a 1|CONFIG SET maxmemory 1")
	troupeImport(t, node, 0, "receives no keyspace notifications", url)
	runLines(t, source, "DEL a")
	troupeImport(t, node, 0, "Switched", "switch")
	expectReply(t, node, "0", "DBSIZE")
}

func TestImportRedisClusterWithoutPSYNC(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startCluster(t, 3, withDebug...)
	var addrs []string
	for _, n := range startRedisCluster(t, target.StartRedis8, 3, 1) {
		addrs = append(addrs, n.Addr)
	}
	url, masters, node := restrictSource(t, "EA", addrs...), addrs[:3], c.nodes[0].addr()
	for _, addr := range masters {
		mustDoAt(t, addr, "FUNCTION", "LOAD", library)
	}
	stop := startWriters(t, redis.NewClusterClient(&redis.ClusterOptions{Addrs: addrs}), false)
	troupeImport(t, node, 0, "expect writes to stop for about", url)
	troupeImport(t, c.nodes[1].addr(), 1, "a client wrote to", "switch")

	runLines(t, addrs[3], "CLUSTER FAILOVER")
	masters[0] = addrs[3]
	eventuallySlow(t, "a copy from the new master", func() bool {
		st := importStatus(t, node)
		return st.Phase == phases.Following && slices.Contains(st.Source.Masters, masters[0])
	})
	stop()
	runLines(t, masters[1], "FLUSHALL|SET c 1")
	troupeImport(t, c.nodes[1].addr(), 0, "Switched", "switch")
	awaitEqual(t, "after the switch", node, masters...)
}

func TestImportRefusesHalfPermittedSource(t *testing.T) {
	t.Parallel()
	node, unchanged := startNodeWithData(t)
	source := startRedis(t).Addr
	runLines(t, source, "MSET app:1 1 other 2")
	for rules, want := range map[string]string{
		"-scan": "replied to SCAN", "-dump": "replied to DUMP", "-info": "replied to INFO", "-ping": "replied to PING",
		"-hscan": "replied to HSCAN", "-multi": "replied to MULTI", "-function": "replied to FUNCTION",
		"resetchannels": "replied to PSUBSCRIBE", "resetkeys ~app:*": "needs the ACL rules",
	} {
		url := restrictSource(t, "EA", source)
		mustDoAt(t, source, append([]string{"ACL", "SETUSER", "importer"}, strings.Fields(rules)...)...)
		if out := troupeImport(t, node, 1, want, url, "--yes"); strings.Contains(out, "Warning") {
			t.Errorf("%s: the refusal came with a warning:\n%s", rules, out)
		}
		unchanged()
	}
	renamed := startRedis(t, "--rename-command", "XINFO", "", "--rename-command", "FUNCTION", "hidden").Addr
	runLines(t, renamed, "XADD stream * a b")
	troupeImport(t, node, 1, "replied to XINFO", restrictSource(t, "EA", renamed), "--yes")
	mustDoAt(t, renamed, "hidden", "LOAD", library)
	troupeImport(t, node, 1, "no FUNCTION command", restrictSource(t, "EA", renamed), "--yes")
	troupeImport(t, node, 1, "primary endpoint", restrictSource(t, "EA", startRedisReplica(t, source)), "--yes")
	source = startRedis(t, "--databases", "20").Addr
	runLines(t, source, "SET a 1|MOVE a 17")
	troupeImport(t, node, 1, "database 17", restrictSource(t, "EA", source), "--yes")
	unchanged()
}

// TestImportLargeValueWithoutPSYNC uses a value that exceeds the default limit of the import's client.
func TestImportLargeValueWithoutPSYNC(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	node, source := startNode(t, withDebug...).Addr, startRedis(t, "--rdbcompression", "no").Addr
	runLines(t, source, "SETRANGE large 70000000 a")
	troupeImport(t, node, 0, "are equal", restrictSource(t, "EA", source))
	runLines(t, source, "APPEND large b")
	troupeImport(t, node, 0, "Switched", "switch")
	if !maps.Equal(contents(t, node), contents(t, source)) {
		t.Error("the value differs")
	}
}

// TestImportSpeedWithoutPSYNC measures for how long the source's writes must stop.
func TestImportSpeedWithoutPSYNC(t *testing.T) {
	if *importKeys == 0 {
		t.Skip("set -import.keys to run this benchmark")
	}
	source := target.StartRedis8(t, withDebug...).Addr
	mustDoAt(t, source, "DEBUG", "POPULATE", fmt.Sprint(*importKeys), "key", "32")
	node, writer := startCluster(t, *importNodes).nodes[0].addr(), dial(t, source)
	url, written, began := restrictSource(t, "EA", source), make(chan int), time.Now()
	go func() { written <- writeSteadily(writer) }()
	t.Log(troupeImport(t, node, 0, "are equal", url))
	runLines(t, source, "CONFIG SET min-replicas-to-write 1")
	n := <-written
	t.Logf("%.0f writes per second", float64(n*steadyBatch)/time.Since(began).Seconds())
	t.Log(troupeImport(t, node, 0, "Switched", "switch"))
	expectReply(t, node, string(mustDoAt(t, source, "GET", "batches").Text), "GET", "batches")
}
