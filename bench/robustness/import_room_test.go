package robustness

import (
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
)

func TestImportDeletesStaleKeysToMakeRoom(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	node := startNode(t, "--maxmemory", "15mb", "--maxmemory-policy", "allkeys-lru").Addr
	source := target.StartRedis8(t).Addr
	fill := func(db, prefix, size string) {
		mustDoAt(t, source, "EVAL", `redis.call('SELECT', ARGV[1])
			for i = 1, 10000 do redis.call('SET', ARGV[2]..i, string.rep('v', ARGV[3])) end`, "0", db, prefix, size)
	}
	fill("5", "a", "1000")
	troupeImport(t, node, 0, "are equal", restrictSource(t, "EA", source))

	// Only the new keys are notified, and the stale ones are in a later database.
	runLines(t, source, "FLUSHALL")
	fill("1", "b", "1000")
	awaitReply(t, node, "has reached maxmemory", "TROUPE", "IMPORT", "STATUS")
	troupeImport(t, node, 0, "All 10,000 keys are equal", "check")

	// The stale keys still exist, but have shrunk. A library has to be installed in the full cluster too.
	runLines(t, source, "CONFIG SET notify-keyspace-events E")
	fill("0", "c", "1000")
	troupeImport(t, node, 1, "does not fit within maxmemory", "switch")
	fill("1", "b", "1")
	mustDoAt(t, source, "FUNCTION", "LOAD", library)
	troupeImport(t, node, 0, "All 20,000 keys are equal", "switch")
	expectReply(t, node, "10000", "DBSIZE")
}
