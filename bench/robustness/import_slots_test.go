package robustness

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/slot"
)

// writeAtOtherMaster runs a command at a master that does not own the slot of its key, as during a slot migration that
// is then abandoned.
func writeAtOtherMaster(t *testing.T, at, owner redisClusterNode, line string) {
	t.Helper()
	args := strings.Fields(line)
	n := fmt.Sprint(slot.Of([]byte(args[1])))
	replies, err := pipeline(dial(t, at.Addr), []string{"CLUSTER", "SETSLOT", n, "IMPORTING", owner.id},
		[]string{"ASKING"}, args, []string{"CLUSTER", "SETSLOT", n, "STABLE"})
	if err != nil || replies[2].Kind == client.Error {
		t.Fatalf("%s: %v %v", line, replies, err)
	}
}

func TestImportTakesEachSlotFromItsOwner(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	node, source := startNode(t).Addr, startRedisCluster(t, target.StartRedis, 2, 0)
	owner, other := source[0], source[1]
	writeAtOtherMaster(t, other, owner, "SET b old")
	writeAtOtherMaster(t, other, owner, "SETRANGE {b}large 300000 x")
	runLines(t, owner.Addr, "SET b current")
	troupeImport(t, node, 0, "Skipped 2 keys", "redis://"+other.Addr)
	expectReply(t, node, "0", "EXISTS", "{b}large")

	for _, line := range []string{"APPEND b x", "PEXPIREAT b 1", "SET {b}new 1"} {
		writeAtOtherMaster(t, other, owner, line)
	}
	runLines(t, other.Addr, "CLUSTER SETSLOT 3300 IMPORTING "+owner.id+"|SET a 1")
	troupeImport(t, node, 0, "All 2 keys are equal", "check")
	troupeImport(t, node, 0, "2 keys and 3 writes", "status")
	expectReply(t, node, `"current"`, "GET", "b")
	expectReply(t, node, "2", "DBSIZE")

	// FLUSHALL affects one master, and nobody can read a slot that has no owner.
	runLines(t, owner.Addr, "SET c 1|CONFIG SET cluster-require-full-coverage no")
	runLines(t, other.Addr, "CLUSTER SETSLOT 3300 STABLE|CONFIG SET cluster-require-full-coverage no|FLUSHALL")
	awaitSync(t, node, 2)
	expectReply(t, node, "2", "EXISTS", "a", "b", "c")
	runLines(t, owner.Addr, "CLUSTER DELSLOTS 3300")
	c := dial(t, other.Addr)
	eventuallySlow(t, "the import to notice", func() bool {
		do(t, c, "CLUSTER", "DELSLOTS", "3300") // A delayed message from the owner can assign the slot again.
		return strings.Contains(importStatus(t, node).Problem, "have no master")
	})
	expectReply(t, node, `"current"`, "GET", "b")
	troupeImport(t, node, 0, "1 slots of the source have no master", "redis://"+other.Addr, "--yes")
	troupeImport(t, node, 0, "All 1 keys are equal", "check")
	troupeImport(t, node, 0, `such as "b"`, "switch")
	expectReply(t, node, "1", "DBSIZE")
}
