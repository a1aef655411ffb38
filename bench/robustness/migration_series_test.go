package robustness

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/resp/client"
)

var aggregations = strings.Fields(
	"avg sum min max range count first last std.p std.s var.p var.s twa countnan countall")

// seriesValues is like moduleValues for time series. It leaves a rule of each aggregation with an unfinished bucket.
var seriesValues = func() string {
	lines := "TS.CREATE ts LABELS unit é room 1|TS.CREATE ts:empty|EXPIREAT ts 9000000000|" +
		"TS.ADD ts:plain 5 1 ENCODING UNCOMPRESSED CHUNK_SIZE 48 RETENTION 900 DUPLICATE_POLICY LAST IGNORE 2 0.5|"
	for _, name := range aggregations {
		lines += fmt.Sprintf("TS.CREATE ts:%s CHUNK_SIZE 48|TS.CREATERULE ts ts:%[1]s AGGREGATION %[1]s 10 1|", name)
	}
	return lines + "TS.MADD ts 2 1.5 ts 7 -4 ts 12 8 ts 13 nan ts 15 0.25"
}()

// seriesWrites follows seriesValues, and uses every write command of time series.
const seriesWrites = `TS.ADD ts 17 3|TS.INCRBY ts 2 TIMESTAMP 22|TS.DEL ts:sum 11 11|COPY ts:max ts:copy
TS.DECRBY ts 1 TIMESTAMP 24|TS.MADD ts:plain 6 1.25 ts:plain 9 7 ts:full 1 1|TS.ALTER ts:plain RETENTION 0 LABELS a b
RENAME ts:avg ts:mean|RENAME ts ts:raw|TS.DELETERULE ts:raw ts:min|DEL ts:last|TS.CREATE ts:last
MULTI|TS.CREATE ts:new|TS.CREATERULE ts:new ts:min AGGREGATION sum 100|TS.MADD ts:new 100 1 ts:new 200 2|EXEC
TS.ADD ts:raw 33 6|TS.ADD ts:raw 34 nan|TS.ADD ts:raw 35 2|TS.DEL ts:new 100 100`

// describeSeries returns the options, labels and rules of a time series.
func describeSeries(t *testing.T, addr, key string) string {
	var lines []string
	for field := range slices.Chunk(mustDoAt(t, addr, "TS.INFO", key).Elems, 2) {
		switch name := string(field[0].Text); name {
		case "memoryUsage", "chunkCount":
		case "rules": // Redis reverses their order when it loads them.
			for _, rule := range field[1].Elems {
				lines = append(lines, "rule "+quoteReply(rule))
			}
		default:
			lines = append(lines, name+" "+quoteReply(field[1]))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// TestImportOfSeries imports and checks the recorded data of a server with RedisTimeSeries.
func TestImportOfSeries(t *testing.T) {
	t.Parallel()
	source := loadRecording(t, "series_source.txt", func(addr string) { writeModules(t, addr, seriesValues) },
		func(addr string) { writeModules(t, addr, seriesWrites) })
	node, addr := startNode(t).Addr, source.listen("")
	if out := troupeImport(t, node, 0, "TS.INCRBY", "redis://"+addr, "--yes"); strings.Contains(out, "settings") {
		t.Errorf("equal settings caused a warning:\n%s", out)
	}
	if out := troupeImport(t, node, 0, "are equal", "check"); strings.Contains(out, "bucket") {
		t.Errorf("equal buckets caused a warning:\n%s", out)
	}
	expectEntries(t, "live import", readModules(t, node), readModules(t, addr))
	troupeImport(t, node, 0, "", "stop", "--yes")

	addr = source.listen("TS.ADD ts:plain 5 1.000001|TS.ALTER ts:copy LABELS a b|TS.ADD ts:empty 0 0|" +
		"TS.DELETERULE ts:new ts:min|SET extra 1")
	runLines(t, node, "CONFIG SET ts-duplicate-policy last")
	troupeImport(t, node, 0, "`CONFIG SET ts-duplicate-policy \"block\"`", "redis://"+addr, "--yes")
	awaitReply(t, node, "1", "EXISTS", "extra")
	out := troupeImport(t, node, 1, "7 keys in", "check")
	for key := range strings.FieldsSeq("ts:plain ts:copy ts:empty ts:new ts:min ts:last") {
		if !strings.Contains(out, `"`+key+`"`) {
			t.Errorf("the check did not report %s:\n%s", key, out)
		}
	}
}

// withSeriesServers runs a test with a server that has the real module, and with a node in place of that server.
func withSeriesServers(t *testing.T, test func(t *testing.T, server string)) {
	t.Parallel()
	t.Run("Troupe", func(t *testing.T) { test(t, startNode(t).Addr) })
	t.Run("Redis", func(t *testing.T) {
		test(t, target.StartRedis8WithModules(t, "--repl-diskless-sync-delay", "0",
			"--propagation-error-behavior", "panic").Addr)
	})
}

// TestScanningImportOfSeries checks that rules arrive although DUMP omits them, and that they finish their buckets.
func TestScanningImportOfSeries(t *testing.T) {
	t.Parallel()
	server := target.StartRedis8WithModules(t).Addr
	node := startCluster(t, 2, "--shards", "6").nodes[0].addr()
	runLines(t, server, "ACL SETUSER scanner on >p ~* &* +@all -psync|CONFIG SET notify-keyspace-events EA")
	writeModules(t, server, seriesValues)
	troupeImport(t, node, 0, "refuses PSYNC", "redis://scanner:p@"+server, "--yes")
	expectEntries(t, "first copy", readModules(t, node), readModules(t, server))

	// This rule has missed a sample of its first bucket, which no command of the source reveals.
	runLines(t, server, "TS.ADD a 1 1|TS.CREATE b|TS.CREATERULE a b AGGREGATION sum 10|TS.ADD a 2 1")
	troupeImport(t, node, 0, "unfinished bucket", "check")
	writeModules(t, server, "DEL b|"+seriesWrites)
	troupeImport(t, node, 0, "Switched", "switch")
	for _, addr := range []string{server, node} {
		runLines(t, addr, "TS.MADD ts:raw 36 1 ts:raw 49 nan ts:raw 50 1 ts:new 300 1")
	}
	expectEntries(t, "switch", readModules(t, node), readModules(t, server))
}

// TestSeriesInFiles takes rules with unfinished buckets from the real module to a node and back.
func TestSeriesInFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	server := target.StartRedis8WithModules(t, "--dir", dir).Addr
	m := migration{T: t, node: startNode(t).Addr}
	writeModules(t, server, seriesValues+"|SAVE")
	troupeImport(t, m.node, 0, "Imported", filepath.Join(dir, "dump.rdb"), "--yes")
	reloaded := m.loadBackup(target.StartRedis8WithModules, release{})
	for _, addr := range []string{server, m.node, reloaded} {
		writeModules(t, addr, seriesWrites)
	}
	expectEntries(t, "import", readModules(t, m.node), readModules(t, server))
	expectEntries(t, "backup", readModules(t, reloaded), readModules(t, server))
}

// randomSeriesWrites has the templates for writeRandomSeries. K is a key, T a new timestamp and V a value. TS.DEL is
// missing, because Redis treats the samples that clients have added to a destination differently.
var randomSeriesWrites = strings.Split(strings.Repeat("TS.ADD K T V|TS.CREATERULE K K AGGREGATION sum 7|", 4)+
	"TS.MADD K T V K T V|TS.INCRBY K V TIMESTAMP T|TS.CREATE K LABELS a V|TS.ALTER K LABELS b V|"+
	"TS.DELETERULE K K|RENAME K K|COPY K K REPLACE|DEL K", "|")

var seriesPlaceholder = regexp.MustCompile(`\b[KTV]\b`)

// writeRandomSeries runs commands, transactions and scripts on a few keys of its own. Many of the commands fail.
func writeRandomSeries(t *testing.T, c *client.Conn, seed uint64) {
	r, now := rand.New(rand.NewPCG(seed, 0)), 0
	expand := func(placeholder string) string {
		switch placeholder {
		case "K":
			return fmt.Sprint("k", seed, ":", r.IntN(4))
		case "T":
			now += 1 + r.IntN(4)
			return strconv.Itoa(now)
		}
		return strconv.Itoa(r.IntN(50))
	}
	var commands [][]string
	var script string
	for range 40 {
		template := randomSeriesWrites[r.IntN(len(randomSeriesWrites))]
		args := strings.Fields(seriesPlaceholder.ReplaceAllStringFunc(template, expand))
		commands, script = append(commands, args), script+"redis.pcall('"+strings.Join(args, "','")+"')"
	}
	forms := [][][]string{
		commands, slices.Concat([][]string{{"MULTI"}}, commands, [][]string{{"EXEC"}}), {{"EVAL", script, "0"}},
	}
	if _, err := pipeline(c, forms[seed%3]...); err != nil {
		t.Fatal(err)
	}
}

// expectSeriesToFollow writes random series to master, and checks that replica gets them without another full sync.
func expectSeriesToFollow(t *testing.T, master, replica, first string) {
	writeModules(t, master, seriesValues)
	replicate(t, replica, master)
	syncs := infoField(t, master, "sync_full") // It includes those of a cluster's own replicas.
	writeModules(t, master, first+"|"+seriesWrites)
	c := dial(t, master)
	for seed := range 45 * uint64(*migrationRounds) {
		if seed == 6 { // A series with the rules of a policy cannot become a destination.
			mustDoAt(t, master, "CONFIG", "SET", "ts-compaction-policy", "")
		}
		writeRandomSeries(t, c, *migrationSeed+seed)
	}
	runLines(t, master, "SET last write")
	eventually(t, "the last write", func() bool { return !mustDoAt(t, replica, "GET", "last").Nil })
	expectEntries(t, "replication", readModules(t, replica), readModules(t, master))
	if n := infoField(t, master, "sync_full"); n != syncs {
		t.Errorf("the number of full syncs rose from %s to %s", syncs, n)
	}
}

// TestSeriesGoDownstream checks rules between nodes, with a downstream server that has other defaults.
func TestSeriesGoDownstream(t *testing.T) {
	slowtest.BeforeMerge(t)
	withSeriesServers(t, func(t *testing.T, server string) {
		node := startCluster(t, 3, "--shards", "6").nodes[0].addr()
		runLines(t, server, "CONFIG SET ts-retention-policy 5 ts-duplicate-policy last ts-chunk-size-bytes 64 "+
			"ts-ignore-max-time-diff 9 ts-ignore-max-val-diff 9 ts-compaction-policy max:5m:1h "+
			"ts-encoding uncompressed")
		runLines(t, node, "CONFIG SET ts-duplicate-policy sum ts-compaction-policy avg:20m:1d")
		expectSeriesToFollow(t, node, server, "TS.ADD now * 1|TS.INCRBY now 1|TS.MADD now * 1|TS.DECRBY stock 1|"+
			"TS.INCRBY inf inf|TS.ADD nan 1 nan UNCOMPRESSED|TS.ADD p 1 1|TS.ADD p 21 1|TS.ADD p_AVG_20 0 5|"+
			"TS.ADD nan 2 1|MULTI|TS.ADD q 1 1|DEL q_AVG_20|TS.ADD r 1 1|DEL r_AVG_20|EXEC")
	})
}

// TestSeriesFromUpstream checks that the commands on a destination stay in order with those on its source.
func TestSeriesFromUpstream(t *testing.T) {
	slowtest.BeforeMerge(t)
	withSeriesServers(t, func(t *testing.T, server string) {
		node := startCluster(t, 3, "--shards", "6").nodes[0].addr()
		long := "TS.CREATE long|TS.MADD" // The check needs several pages for this series.
		for i := range 2500 {
			long += fmt.Sprint(" long ", i, " ", i%7)
		}
		expectSeriesToFollow(t, server, node, long)
		if infoField(t, server, "troupe_version") == "" { // A check refuses Troupe as its source.
			troupeImport(t, node, 0, "are equal", "check")
		}
	})
}

// TestCheckOfBackfilledDestination imports a destination whose last timestamp in Redis's TS.INFO is out of date.
func TestCheckOfBackfilledDestination(t *testing.T) {
	t.Parallel()
	source, node := target.StartRedis8WithModules(t, "--repl-diskless-sync-delay", "0").Addr, startNode(t).Addr
	writeModules(t, source, "TS.CREATE s|TS.CREATE d RETENTION 5|TS.CREATERULE s d AGGREGATION avg 10|"+
		"TS.MADD s 1 1 s 31 2 s 15 7")
	troupeImport(t, node, 0, "", "redis://"+source, "--yes")
	troupeImport(t, node, 0, "are equal", "check")
}
