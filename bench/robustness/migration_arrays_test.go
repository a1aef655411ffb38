package robustness

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
)

// arrayWrites uses every command that changes an array, directly, in a transaction and in a script.
const arrayWrites = "ARSET sparse 3 a 12 0.03 1.5 1e3;ARMSET sparse 9223372036854775808 b 18446744073709551614 c;" +
	"ARINSERT log a b c d e;ARDEL log 1;ARSEEK log 9;ARRING ring 5 a b c d e f g;ARRING ring 3 h;" +
	"MULTI;ARINSERT log f;ARDELRANGE large 100 200;ARSET gone 0 a;ARDEL gone 0;EXEC;" +
	"EVAL redis.call('ARRING',KEYS[1],4,redis.call('ARINSERT',KEYS[2],'g')) 2 ring log;COPY ring copy REPLACE"

// unreplicated is a script that runs its arguments as a command, and keeps that from being replicated.
const unreplicated = "redis.set_repl(redis.REPL_NONE) redis.call(unpack(ARGV))"

// fillArrays creates small arrays, and one that takes several batches and several pages of a check.
func fillArrays(t *testing.T, addr string) {
	args := []string{"ARMSET", "large"}
	for i := range uint64(20_000) {
		args = append(args, fmt.Sprint(i*i*i*i), fmt.Sprint("element ", i))
	}
	mustDoAt(t, addr, args...)
	runLines(t, addr, "ARSET large 50 x|EXPIRE large 90000")
	writeArrays(t, addr)
}

func writeArrays(t *testing.T, addr string) {
	(&migration{T: t}).write(dial(t, addr), generator{}.expand(arrayWrites, ""))
}

// readArrays returns the elements and the insert index of each array.
func readArrays(t *testing.T, addr string) (all []string) {
	for _, key := range []string{"sparse", "log", "ring", "large", "gone", "copy"} {
		all = append(all, mustDoAt(t, addr, "ARNEXT", key).Format(),
			mustDoAt(t, addr, "ARSCAN", key, "0", "18446744073709551614").Format())
	}
	return all
}

func awaitSameArrays(t *testing.T, label, from, to string) {
	t.Helper()
	want := readArrays(t, from)
	eventuallySlow(t, "equal arrays after "+label, func() bool { return slices.Equal(readArrays(t, to), want) })
}

func TestImportArrays(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	dir, node := t.TempDir(), startNode(t).Addr
	source := target.StartRedis8(t, append([]string{"--dir", dir}, immediateSync...)...).Addr
	fillArrays(t, source)
	mustDoAt(t, source, "SAVE")
	troupeImport(t, node, 0, "Imported", filepath.Join(dir, "dump.rdb"), "--yes")
	awaitSameArrays(t, "importing a file", source, node)

	troupeImport(t, node, 0, "replicates every change", "redis://"+source, "--yes")
	writeArrays(t, source)
	awaitSameArrays(t, "a live import", source, node)
	troupeImport(t, node, 0, "are equal", "check")

	// The first change is on the last page of its array.
	last := fmt.Sprint(uint64(19_999 * 19_999 * 19_999 * 19_999))
	mustDoAt(t, source, "EVAL", unreplicated, "0", "ARSET", "large", last, "changed")
	mustDoAt(t, source, "EVAL", unreplicated, "0", "ARSEEK", "ring", "77")
	for _, key := range []string{"large", "ring"} {
		troupeImport(t, node, 1, key, "check")
	}
}

// TestExportArrays checks snapshot files and a downstream server. Only a file with arrays needs RDB version 14.
func TestExportArrays(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	dir := t.TempDir()
	node := startNode(t, "--dir", dir).Addr
	expectSavedVersion := func(header string) {
		t.Helper()
		mustDoAt(t, node, "SAVE")
		if file, err := os.ReadFile(filepath.Join(dir, "dump.rdb")); !bytes.HasPrefix(file, []byte(header)) {
			t.Fatalf("the file starts with %.9q, want %s: %v", file, header, err)
		}
	}
	fillArrays(t, node)
	expectSavedVersion("REDIS0014")
	awaitSameArrays(t, "loading a file", node, target.StartRedis8(t, "--dir", dir).Addr)

	downstream := target.StartRedis8(t).Addr
	replicate(t, downstream, node)
	awaitSameArrays(t, "a full sync", node, downstream)
	writeArrays(t, node)
	awaitSameArrays(t, "more writes", node, downstream)

	runLines(t, node, "FLUSHALL|SET plain 1")
	expectSavedVersion("REDIS0010")
}
