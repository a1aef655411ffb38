package robustness

import (
	"os"
	"path/filepath"
	"testing"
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
	first := snapshot("a", "f", "one")
	troupeImport(t, node, 1, `library "f" differs`, first, snapshot("b", "f", "two"), "--yes")
	troupeImport(t, node, 1, "are distinct", first, first, "--yes")
	unchanged()

	troupeImport(t, node, 0, "keys in the same slot", first, snapshot("{a}2", "g", "two"), "--yes")
	expectReply(t, node, "one", "FCALL", "f", "0")
	expectReply(t, node, "two", "FCALL", "g", "0")
}

// TestImportAOFThroughRedis verifies that each file of a real AOF is refused, and that importing through redis-server
// works, as the error suggests.
func TestImportAOFThroughRedis(t *testing.T) {
	t.Parallel()
	node, unchanged := startNodeWithData(t)
	dir := t.TempDir()
	args := append([]string{"--dir", dir, "--appendonly", "yes", "--appendfsync", "always"}, immediateSync...)
	source := startRedis(t, args...)
	runLines(t, source.Addr, "SET k v")
	source.Kill()
	for _, part := range []string{"", "appendonly.aof.manifest", "appendonly.aof.1.base.rdb",
		"appendonly.aof.1.incr.aof"} {
		troupeImport(t, node, 1, "start redis-server on it", filepath.Join(dir, "appendonlydir", part), "--yes")
	}
	unchanged()
	troupeImport(t, node, 0, "replicates every change", "redis://"+startRedis(t, args...).Addr, "--yes")
	expectReply(t, node, `"v"`, "GET", "k")
}
