package robustness

import (
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// moduleValues creates keys of JSON and the probabilistic types. Commands are separated by bars and line breaks.
const moduleValues = `JSON.SET doc $ {"n":2,"f":0.1,"s":"é","b":true,"a":[1,2,3],"o":{"x":1,"y":2,"z":3},"c":[1]}
JSON.SET narrow $ [0.1,2.5] FPHA FP16|EXPIREAT doc 9000000000
BF.RESERVE bloom 0.01 4|BF.MADD bloom a b c d e f|CF.RESERVE cuckoo 8|CF.INSERT cuckoo ITEMS a a a a a b c
CF.RESERVE cuckoo:empty 8|CMS.INITBYDIM cms 20 3|CMS.INCRBY cms a 5 b 7|TOPK.RESERVE topk 3 50 3 0.9
TOPK.INCRBY topk a 9 b 5|TDIGEST.CREATE digest|TDIGEST.ADD digest 1 2.5 40|TDIGEST.CREATE digest:empty`

// moduleWrites follows moduleValues, and uses every write command of those types. No two items of a top-k list share a
// counter, so nothing is random. The commands on the keys *:full fail for an item, and Redis replicates them anyway.
const moduleWrites = `JSON.SET doc $.new {"k":[]}|JSON.MSET doc $.new.k [7] doc:2 $ [null]|JSON.MERGE doc $.o {"w":4}
JSON.DEL doc $.o.x|JSON.FORGET doc .o.y|JSON.CLEAR doc $.c|JSON.TOGGLE doc $.b|JSON.STRAPPEND doc $.s "x"
JSON.NUMINCRBY doc $.f 0.2|JSON.NUMMULTBY doc $.n 3|JSON.NUMPOWBY doc $.n 2|JSON.ARRAPPEND doc $.a 4 "five"
MULTI|JSON.ARRINSERT doc $.a 1 {}|JSON.ARRPOP doc $.a 2|JSON.ARRTRIM doc $.a 1 -1|BF.ADD bloom g|EXEC
BF.MADD bloom h i j k l m n|BF.ADD bloom:default a|BF.INSERT bloom:2 CAPACITY 9 ERROR 0.001 ITEMS a b
BF.RESERVE bloom:full 0.001 2 NONSCALING|BF.MADD bloom:full a b c|BF.ADD bloom:full d
CF.ADD cuckoo:default a|CF.ADDNX cuckoo d|CF.INSERT cuckoo ITEMS e f g h i j|CF.INSERTNX cuckoo ITEMS a k
CF.DEL cuckoo a|CF.DEL cuckoo b|CF.COMPACT cuckoo|CF.RESERVE cuckoo:2 16 BUCKETSIZE 4 EXPANSION 2
CMS.INITBYDIM cms:2 20 3|CMS.INCRBY cms:2 c 1|CMS.MERGE cms:2 2 cms cms:2 WEIGHTS 2 3
CMS.INITBYPROB cms:full 0.1 0.1|CMS.INCRBY cms:full a 4294967295 a 1 b 2
TOPK.ADD topk c c|TOPK.RESERVE topk:full 1|TOPK.INCRBY topk:full a 2|TOPK.INCRBY topk:full a 100001
TDIGEST.CREATE digest:2 COMPRESSION 50|TDIGEST.ADD digest:2 9|TDIGEST.RESET digest:2|TDIGEST.ADD digest:2 -3 8
TDIGEST.MERGE digest:3 2 digest digest:2|COPY doc doc:3|RENAME bloom:2 bloom:3`

func splitCommands(lines string) (commands [][]string) {
	for _, line := range (&feature{writes: lines}).templates() {
		commands = append(commands, strings.Fields(line))
	}
	return commands
}

// writeModules runs moduleValues or moduleWrites.
func writeModules(t *testing.T, addr, lines string) {
	t.Helper()
	commands := splitCommands(lines)
	replies, err := pipeline(dial(t, addr), commands...)
	if err != nil {
		t.Fatal(err)
	}
	for i, v := range replies {
		if v.Kind == client.Error && !strings.Contains(fmt.Sprint(commands[i]), ":full") {
			t.Fatalf("%q: %s", commands[i], v.Text)
		}
	}
}

// copyFilter copies a filter with SCANDUMP and LOADCHUNK. prefix is BF or CF.
func copyFilter(t *testing.T, addr, prefix, key string) {
	for cursor := "0"; ; {
		chunk := mustDoAt(t, addr, prefix+".SCANDUMP", key, cursor).Elems
		if cursor = string(chunk[0].Text); cursor == "0" {
			return
		}
		mustDoAt(t, addr, prefix+".LOADCHUNK", key+":copy", cursor, string(chunk[1].Text))
	}
}

// fillLargeModules adds a paged document, and filters and a sketch that are too large for one batch.
func fillLargeModules(t *testing.T, addr string) {
	runLines(t, addr, `JSON.SET doc:large $ [`+strings.Repeat(`{"n":1,"s":"some-text"},`, 9000)+`0]|`+
		"JSON.NUMINCRBY doc:large $[4000].n 5|BF.INSERT bloom:large CAPACITY 1000000 ITEMS a b|"+
		"CF.INSERT cuckoo:large CAPACITY 1000000 ITEMS a b|CMS.INITBYDIM cms:large 90000 3|CMS.INCRBY cms:large a 1")
}

// fillSingleObservations adds t-digests with one observation, which RedisBloom leaves out when it saves them. It has
// already lost the first observation of single:reloaded in that way.
func fillSingleObservations(t *testing.T, addr string) {
	runLines(t, addr, "TDIGEST.CREATE single:before|TDIGEST.ADD single:before 5|"+
		"TDIGEST.CREATE single:grown|TDIGEST.ADD single:grown 5")
	mustDoAt(t, addr, "RESTORE", "single:reloaded", "0", string(mustDoAt(t, addr, "DUMP", "single:before").Text))
	runLines(t, addr, "TDIGEST.ADD single:reloaded 7")
}

// singleObservationWrites follows fillSingleObservations.
const singleObservationWrites = "TDIGEST.CREATE single:during|TDIGEST.ADD single:during -5|TDIGEST.ADD single:grown 7 9"

// moduleReads holds the commands that describe a key of each type.
var moduleReads = map[string]string{
	"ReJSON-RL": "JSON.GET @",
	"MBbloom--": "BF.DEBUG @|BF.MEXISTS @ a b c d e f g h i j k l m n absent",
	"MBbloomCF": "CF.DEBUG @|CF.COUNT @ a|CF.MEXISTS @ b c d e f g h i j k absent",
	"CMSk-TYPE": "CMS.INFO @|CMS.QUERY @ a b c absent",
	"TopK-TYPE": "TOPK.INFO @|TOPK.LIST @ WITHCOUNT|TOPK.COUNT @ a b c absent",
	"TDIS-TYPE": "TDIGEST.BYRANK @ 0 1 2 3 4 5",
	"TSDB-TYPE": "TS.RANGE @ - +|TS.GET @ LATEST",
	"trietype0": "FT.SUGLEN @|FT.SUGGET @ p WITHSCORES WITHPAYLOADS MAX 100000",
}

// readModules is like readAll for the types of moduleReads.
func readModules(t *testing.T, addr string) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, name := range mustDoAt(t, addr, "KEYS", "*").Elems {
		key := string(name.Text)
		keyType := string(mustDoAt(t, addr, "TYPE", key).Text)
		if keyType == "TSDB-TYPE" {
			all[key] = describeSeries(t, addr, key) + "\n"
		}
		reads := "PEXPIRETIME @|" + moduleReads[keyType]
		for _, args := range splitCommands(strings.ReplaceAll(reads, "@", key)) {
			all[key] += quoteReply(mustDoAt(t, addr, args...)) + "\n"
		}
	}
	return all
}

// TestModuleTypesSurvive takes a value of each type through everything that copies or reloads it.
func TestModuleTypesSurvive(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	archive := t.TempDir()
	c := startWithDirs(t, 2, "--shards", "2", "--auto-split", "no", "--backup-url", archive,
		"--backup-interval", "200ms")
	a := c.nodes[0]
	writeModules(t, a.addr(), moduleValues+"|"+moduleWrites+"|"+seriesValues+"|"+seriesWrites)
	fillSuggestions(t, a.addr())
	writeModules(t, a.addr(), suggestionWrites)
	copyFilter(t, a.addr(), "CF", "cuckoo")
	fillLargeModules(t, a.addr())
	want := readModules(t, a.addr())

	c.awaitPoint(archive)
	other := startCluster(t, 1).nodes[0]
	mustRun(t, other.cliCommand("restore", archive, "--yes"))
	expectEntries(t, "restore", readModules(t, other.addr()), want)

	other.mustDo("FLUSHALL")
	a.mustDo("SAVE")
	troupeImport(t, other.addr(), 0, "Imported", filepath.Join(a.dir, "dump.rdb"), "--yes")
	expectEntries(t, "RDB file", readModules(t, other.addr()), want)

	host, port, _ := net.SplitHostPort(other.addr())
	other.mustDo("DEL", "ts:plain")
	a.mustDo("MIGRATE", host, port, "ts:plain", "0", "10000", "COPY")
	expectEntries(t, "MIGRATE", readModules(t, other.addr()), want)

	c.splitBothWays(0)
	expectEntries(t, "split", readModules(t, a.addr()), want)

	for _, n := range c.nodes {
		n.kill()
	}
	c.start(c.nodes...)
	c.awaitRejoined(a)
	expectEntries(t, "restart", readModules(t, a.addr()), want)
}

// TestMigrationOfModules imports from a server with the real modules, and then makes that server follow the node.
func TestMigrationOfModules(t *testing.T) {
	t.Parallel()
	server := target.StartRedis8WithModules(t, "--repl-diskless-sync-delay", "0").Addr
	node := startNode(t).Addr
	writeModules(t, server, moduleValues)
	fillLargeModules(t, server)
	runLines(t, server, "ACL SETUSER scanner on >p ~* &* +@all -psync|CONFIG SET notify-keyspace-events EA")
	troupeImport(t, node, 0, "refuses PSYNC", "redis://scanner:p@"+server, "--yes")
	writeModules(t, server, moduleWrites)
	troupeImport(t, node, 0, "are equal", "check")
	expectEntries(t, "import without PSYNC", readModules(t, node), readModules(t, server))
	troupeImport(t, node, 0, "", "stop", "--yes")

	writeModules(t, node, "FLUSHALL|"+moduleValues)
	replicate(t, server, node)
	id := infoField(t, server, "master_replid")
	writeModules(t, node, moduleWrites)
	fillLargeModules(t, node)
	copyFilter(t, node, "BF", "bloom")
	copyFilter(t, node, "CF", "cuckoo")
	mustDoAt(t, node, "WAIT", "1", "0")
	expectEntries(t, "replication", readModules(t, server), readModules(t, node))
	if infoField(t, server, "master_replid") != id {
		t.Error("the downstream server needed another full sync")
	}
}

// TestSwitchWithModules switches from a server with the real modules, although some of its sketches reply differently.
func TestSwitchWithModules(t *testing.T) {
	t.Parallel()
	for _, rule := range []string{"+psync", "-psync"} {
		t.Run(rule, func(t *testing.T) {
			t.Parallel()
			server := target.StartRedis8WithModules(t, "--repl-diskless-sync-delay", "0").Addr
			node := startNode(t).Addr
			runLines(t, server, "CONFIG SET notify-keyspace-events EA|ACL SETUSER importer on >p ~* &* +@all "+rule)
			writeModules(t, server, moduleValues+"|TOPK.RESERVE top 10")
			fillSingleObservations(t, server)
			troupeImport(t, node, 0, "", "redis://importer:p@"+server, "--yes")
			writeModules(t, server, moduleWrites+"|"+singleObservationWrites)
			add := []string{"TOPK.ADD", "top"}
			for i := range 1000 {
				add = append(add, strconv.Itoa(i*i%101))
			}
			mustDoAt(t, server, add...)
			t.Log(troupeImport(t, node, 0, "are equal", "check"))
			troupeImport(t, node, 0, "Switched", "switch")
		})
	}
}

// TestMergesGoDownstreamAsRestore replays a node's replication stream on a node that lacks the sources of the merges.
func TestMergesGoDownstreamAsRestore(t *testing.T) {
	t.Parallel()
	node, other := startNode(t).Addr, startNode(t).Addr
	// The count-min sketch is written in several steps, of which only the last may be sent.
	runLines(t, node, "CMS.INITBYDIM a 600000 2|CMS.INCRBY a a 5 b 7|CMS.INITBYDIM cms 600000 2|"+
		"EXPIREAT cms 9000000000|TDIGEST.CREATE b|TDIGEST.ADD b 1 2 3")
	received := captureReplication(t, node)
	writeModules(t, node, "MULTI|CMS.MERGE cms 1 a WEIGHTS 2|TDIGEST.MERGE digest 1 b|EXEC|DEL a b")
	eventually(t, "the stream", func() bool { return strings.Contains(received.String(), "EXEC\r\n") })
	_, stream, _ := strings.Cut(received.String(), "MULTI\r\n")
	if n := strings.Count(stream, "RESTORE\r\n$3\r\ncms\r\n"); n != 1 {
		t.Errorf("the count-min sketch was sent %d times", n)
	}
	socket, err := net.Dial("tcp", other)
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	fmt.Fprint(socket, "MULTI\r\n", stream)
	awaitReply(t, other, "2", "EXISTS", "cms", "digest")
	expectEntries(t, "replay", readModules(t, other), readModules(t, node))
}

// TestDownstreamLacksModule checks that a server is not left to skip the commands of a module.
func TestDownstreamLacksModule(t *testing.T) {
	t.Parallel()
	for write, module := range map[string]string{
		"JSON.SET k $ 1": "ReJSON", "JSON.MSET k $ 1 other $ 2": "ReJSON", "BF.ADD k a": "bf",
		"TS.ADD k 1 1": "timeseries", "FT.SUGADD k a 1": "search",
	} {
		t.Run(write, func(t *testing.T) {
			t.Parallel()
			node, server := startNode(t), target.StartRedis8(t)
			replicate(t, server.Addr, node.Addr)
			runLines(t, node.Addr, write+"|SET after 1")
			eventuallySlow(t, "a warning", func() bool { return strings.Contains(node.Log(), "modules="+module) })
		})
	}
}
