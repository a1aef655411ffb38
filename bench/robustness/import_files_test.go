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
	aof := func(lines string) string { return writeTempFile(t, "appendonly.aof", []byte(aofText(lines))) }
	first := snapshot("a", "f", "one")
	troupeImport(t, node, 1, `library "f" differs`, first, snapshot("b", "f", "two"), "--yes")
	troupeImport(t, node, 1, "are distinct", first, first, aof("SET c 1"), "--yes")
	for _, line := range []string{"FLUSHALL", "FLUSHDB", "SWAPDB 0 1", "FUNCTION FLUSH", "FUNCTION DELETE f"} {
		troupeImport(t, node, 1, "the preceding files", first, aof(line), "--yes")
	}
	unchanged()

	troupeImport(t, node, 0, "keys in the same slot", first, snapshot("{a}2", "g", "two"), "--yes")
	expectReply(t, node, "one", "FCALL", "f", "0")
	expectReply(t, node, "two", "FCALL", "g", "0")

	runLines(t, source, "CONFIG SET appendfsync always appendonly yes")
	awaitField(t, source, "aof_rewrite_in_progress", "0")
	runLines(t, source, "FLUSHALL|FUNCTION FLUSH|SET last 1")
	troupeImport(t, node, 0, "Imported", filepath.Join(dir, "appendonlydir"), "--yes")
	awaitEqual(t, "the files of one server", node, source)
}
