package robustness

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
)

func TestImportFilesOfSeveralServers(t *testing.T) {
	t.Parallel()
	node, unchanged := startNodeWithData(t)
	dir := t.TempDir()
	source := startRedis(t, "--dir", dir).Addr
	snapshot := func(key, library, result string) string {
		runLines(t, source, "FLUSHALL|FUNCTION FLUSH|SET "+key+" 1")
		loadFunction(t, source, library, library, result)
		runLines(t, source, "SAVE")
		content, err := os.ReadFile(filepath.Join(dir, "dump.rdb"))
		if err != nil {
			t.Fatal(err)
		}
		return writeTempFile(t, "dump.rdb", content)
	}
	aof := func(lines string) string { return writeTempFile(t, "appendonly.aof", []byte(aofText(lines))) }
	first := snapshot("a", "f", "one")
	troupeImport(t, node, 1, `library "f" differs`, first, snapshot("b", "f", "two"), "--yes")
	troupeImport(t, node, 1, "are distinct", first, first, aof("SET c 1"), "--yes")
	unchanged()

	// The commands of an AOF do not see the data of another server.
	troupeImport(t, node, 0, "separate server", first,
		aof("RPUSH a 1|DEL a|FUNCTION FLUSH|FLUSHALL|SET c 1|FLUSHDB|SET d 1|SWAPDB 0 1"), "--yes")
	expectReply(t, node, "1", "EXISTS", "a", "c", "d")
	expectReply(t, node, "one", "FCALL", "f", "0")

	troupeImport(t, node, 0, "keys in the same slot", first, snapshot("{a}2", "g", "two"), "--yes")
	expectReply(t, node, "one", "FCALL", "f", "0")
	expectReply(t, node, "two", "FCALL", "g", "0")

	runLines(t, source, "CONFIG SET appendfsync always appendonly yes")
	awaitField(t, source, "aof_rewrite_in_progress", "0")
	runLines(t, source, "FLUSHALL|FUNCTION FLUSH|SET last 1")
	troupeImport(t, node, 0, "Imported", filepath.Join(dir, "appendonlydir"), "--yes")
	awaitEqual(t, "the files of one server", node, source)
}

// TestImportTrimmedSlots covers the cases that a real migration does not produce. The keys b and f are in the slots
// 3300 and 3168.
func TestImportTrimmedSlots(t *testing.T) {
	t.Parallel()
	node, unchanged := startNodeWithData(t)
	aof := func(lines string) string { return writeTempFile(t, "appendonly.aof", []byte(aofText(lines))) }
	for lines, want := range map[string]string{
		"TRIMSLOTS RANGES 1 5 16384":                 "malformed",
		"TRIMSLOTS RANGES 2 5 6":                     "malformed",
		"CLUSTER SYNCSLOTS FINISH NAME":              "malformed",
		"CLUSTER RESET HARD":                         "not a write command",
		"MSET a 1 b 1|TRIMSLOTS RANGES 1 3300 3300":  "keys in several slots",
		"CLUSTER SYNCSLOTS ESTABLISH NAME n|SET b 1": "in the middle of a slot migration",
	} {
		troupeImport(t, node, 1, want, aof(lines), "--yes")
	}
	unchanged()
	troupeImport(t, node, 0, "was skipped", aof("SET a 1|SET b 5|SET f 1|TRIMSLOTS RANGES 2 3168 3168 3300 3301|"+
		"INCR b|MULTI|CLUSTER FLUSHSLOT 3300"), "--yes")
	expectReply(t, node, "2", "DBSIZE")
	expectReply(t, node, `"1"`, "GET", "b")
}

// TestImportAOFsAfterSlotMigration moves a slot in each direction between two masters, so that each AOF writes and
// deletes keys that now belong to the other master. The keys b and c start on the first master, and a and d on the
// second.
func TestImportAOFsAfterSlotMigration(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	for name, start := range map[string]startFunc{"redis": target.StartRedis8, "valkey": target.StartValkey} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addrs, ids := startRedisClusterPair(t, start, 8191)
			node := target.Start(t, target.Options{}).Addr // startNode would not tolerate the failed import.
			migrate := func(slot string, from, to int) {
				if name == "redis" {
					runLines(t, addrs[to], "CLUSTER MIGRATION IMPORT "+slot+" "+slot)
				} else {
					runLines(t, addrs[from], "CLUSTER MIGRATESLOTS SLOTSRANGE "+slot+" "+slot+" NODE "+ids[to])
				}
			}
			awaitMigration := func(key string, from, to int, keysLeft string) {
				awaitReply(t, addrs[to], `"1"`, "GET", key)
				awaitReply(t, addrs[from], "db0:keys="+keysLeft+",", "INFO", "keyspace")
			}
			runLines(t, addrs[0], "SET b 1|SET c 1")
			runLines(t, addrs[1], "SET a 1|SET d 1")
			var dirs [2]string
			for i, addr := range addrs {
				loadFunction(t, addr, "f", "f", "one")
				runLines(t, addr, "CONFIG SET appendfsync always appendonly yes")
				awaitField(t, addr, "aof_rewrite_in_progress", "0")
				dirs[i] = filepath.Join(redisSetting(t, addr, "dir"), "appendonlydir")
			}
			runLines(t, addrs[0], "RPUSH {b}list x")
			if name == "valkey" {
				// The base of the second master's AOF is written while that master is receiving the slot.
				runLines(t, addrs[0], "DEBUG SLOTMIGRATION PREVENT-PAUSE 1")
				migrate("3300", 0, 1)
				awaitReply(t, addrs[0], "waiting-to-pause", "CLUSTER", "GETSLOTMIGRATIONS")
				runLines(t, addrs[1], "BGREWRITEAOF")
				awaitField(t, addrs[1], "aof_rewrite_in_progress", "0")
				troupeImport(t, node, 1, "in the middle of a slot migration", dirs[1], "--yes")
				runLines(t, addrs[0], "DEBUG SLOTMIGRATION PREVENT-PAUSE 0")
			} else {
				migrate("3300", 0, 1)
			}
			awaitMigration("b", 0, 1, "1")
			migrate("15495", 1, 0)
			awaitMigration("a", 1, 0, "3")
			runLines(t, addrs[0], "INCR a")
			awaitField(t, addrs[1], "rdb_bgsave_in_progress", "0") // The child process of the migration has exited.
			runLines(t, addrs[1], "RPUSH {b}list y|SAVE")

			expectKeys := func(keys, count string, paths ...string) {
				t.Helper()
				troupeImport(t, node, 0, "Imported", append(paths, "--yes")...)
				expectReply(t, node, count, "DBSIZE")
				expectReply(t, node, count, strings.Fields("EXISTS "+keys)...)
				expectReply(t, node, `"2"`, "GET", "a")
				expectReply(t, node, "one", "FCALL", "f", "0")
			}
			expectKeys("a c", "2", dirs[0])
			parts, _ := filepath.Glob(filepath.Join(dirs[0], "appendonly.aof.*.*"))
			dump := filepath.Join(dirs[1], "..", "dump.rdb")
			for _, paths := range [][]string{dirs[:], {dirs[1], dirs[0]}, append([]string{dump}, parts...)} {
				expectKeys("a b c d {b}list", "5", paths...)
				expectReply(t, node, "2", "LLEN", "{b}list")
			}
		})
	}
}
