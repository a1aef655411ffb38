package robustness

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
)

// writeVectorSets uses every command that changes a vector set, directly, in a transaction and in a script. It updates
// no vector, because Redis 8.8 does not replicate that. The names of the new elements start with prefix.
func writeVectorSets(t *testing.T, addr, prefix string) {
	runLines(t, addr, fmt.Sprintf(
		`VADD bits VALUES 3 1 -2 3 %[1]s BIN M 5 CAS|VADD exact VALUES 2 0.1 7 %[1]s NOQUANT|`+
			`VADD reduced REDUCE 2 VALUES 4 1 2 3 5 %[1]s SETATTR {"a":1}|VSETATTR large e7 %[1]s|VREM large e8`,
		prefix))
	(&migration{T: t}).write(dial(t, addr), generator{}.expand("MULTI;VADD gone VALUES 1 1 a;VREM gone a;EXEC;"+
		"EVAL redis.call('VADD',KEYS[1],'VALUES',2,3,4,ARGV[1]) 1 large "+prefix, ""))
}

// fillVectorSets creates small sets, and one that takes several batches and several pages of a check.
func fillVectorSets(t *testing.T, addr string) {
	const fill = "for i = 1, 999 do redis.call('VADD', KEYS[1], 'VALUES', 2, i, 500, 'e' .. i, 'EF', 20) end"
	mustDoAt(t, addr, "EVAL", fill, "1", "large")
	writeVectorSets(t, addr, "a")
}

func readVectorSets(t *testing.T, addr string) (all []string) {
	const read = `local all = {}
		for _, name in ipairs(redis.call('VRANGE', KEYS[1], '-', '+')) do
			all[#all + 1] = {name, redis.call('VEMB', KEYS[1], name, 'RAW'), redis.call('VGETATTR', KEYS[1], name)}
		end
		return all`
	for _, key := range []string{"bits", "exact", "reduced", "large", "gone", "copy"} {
		all = append(all, mustDoAt(t, addr, "EVAL", read, "1", key).Format())
	}
	return all
}

func awaitSameVectorSets(t *testing.T, label, from, to string) {
	t.Helper()
	want := readVectorSets(t, from)
	eventuallySlow(t, "equal vector sets after "+label, func() bool {
		return slices.Equal(readVectorSets(t, to), want)
	})
}

func TestImportVectorSets(t *testing.T) {
	t.Parallel()
	dir, node := t.TempDir(), startNode(t).Addr
	source := target.StartRedis8(t, append([]string{"--dir", dir}, immediateSync...)...).Addr
	fillVectorSets(t, source)
	mustDoAt(t, source, "SAVE")
	troupeImport(t, node, 0, "Imported", filepath.Join(dir, "dump.rdb"), "--yes")
	awaitSameVectorSets(t, "importing a file", source, node)

	troupeImport(t, node, 0, "replicates every change", "redis://"+source, "--yes")
	writeVectorSets(t, source, "b")
	awaitSameVectorSets(t, "a live import", source, node)
	troupeImport(t, node, 0, "are equal", "check")

	// Redis does not replicate these updates. The first one is on the last page of its set.
	runLines(t, source, "VADD large VALUES 2 999 400 e999|VADD exact VALUES 2 0.11 7 a NOQUANT|"+
		"VADD bits VALUES 3 1 -2 3 a BIN M 5 SETATTR changed")
	for _, key := range []string{"large", "exact", "bits"} {
		troupeImport(t, node, 1, key, "check")
	}
}

// TestExportVectorSets checks snapshot files and a downstream server.
func TestExportVectorSets(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	node := startNode(t, "--dir", dir).Addr
	fillVectorSets(t, node)
	mustDoAt(t, node, "SAVE")
	awaitSameVectorSets(t, "loading a file", node, target.StartRedis8(t, "--dir", dir).Addr)

	downstream := target.StartRedis8(t).Addr
	replicate(t, downstream, node)
	awaitSameVectorSets(t, "a full sync", node, downstream)
	writeVectorSets(t, node, "b")
	runLines(t, node, "VADD large VALUES 2 -1 -1 e1 SETATTR updated|COPY large copy|VREM copy e2|RENAME exact gone")
	awaitSameVectorSets(t, "more writes", node, downstream)
}
