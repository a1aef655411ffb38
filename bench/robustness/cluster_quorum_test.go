package robustness

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
)

// A node without quorum refuses the commands that need the catalog instead of waiting for it, and they have no effect
// when the quorum returns. The commands that an operator needs keep working.
func TestCatalogCommandsWithoutQuorum(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	const refused = "CLUSTERDOWN This node has lost quorum"
	c := startCluster(t, 3)
	first := c.nodes[0]
	first.awaitSafeToStop()
	for _, n := range c.nodes[1:] {
		n.signal(syscall.SIGSTOP)
	}
	conn := dial(t, first.addr())
	began := time.Now()
	// The first attempt normally arrives while the lease is still valid, and is abandoned later.
	eventually(t, "SCRIPT FLUSH to be refused", func() bool {
		return strings.HasSuffix(do(t, conn, "SCRIPT", "FLUSH"), refused)
	})
	commands := [][]string{{"FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() end)"}}
	for _, line := range []string{
		"CONFIG SET maxmemory-policy allkeys-lru", "TROUPE UNSET maxmemory-policy", "ACL SETUSER alice on",
		"ACL DELUSER alice", "FUNCTION FLUSH", "FUNCTION DELETE lib", "SCRIPT FLUSH", "REPLICAOF 127.0.0.1 1",
		"TROUPE IMPORT FILES", "TROUPE DRAIN n1", "TROUPE SPLIT 0", "TROUPE REBALANCE", "TROUPE ACKNOWLEDGE-LOSS 1",
		"TROUPE KEY-PATTERN ADD bull:*:",
	} {
		commands = append(commands, strings.Fields(line))
	}
	for _, args := range commands {
		if got := do(t, conn, args...); !strings.HasSuffix(got, refused) {
			t.Fatalf("%s replied %s", args, got)
		}
	}
	if took := time.Since(began); tooSlow(took, 10*time.Second) {
		t.Errorf("the commands took %v to fail", took)
	}
	first.mustDo("CONFIG", "SET", "loglevel", "warning")
	if first.mustStatus().Quorum {
		t.Error("the status reports a quorum")
	}

	for _, n := range c.nodes[1:] {
		n.signal(syscall.SIGCONT)
	}
	eventually(t, "the catalog to accept changes", func() bool {
		return !strings.Contains(do(t, conn, "ACL", "SETUSER", "bob"), " ")
	})
	for _, query := range []string{"ACL USERS", "CONFIG GET maxmemory-policy"} {
		got := do(t, conn, strings.Fields(query)...)
		if strings.Contains(got, "alice") || strings.Contains(got, "lru") {
			t.Errorf("a refused command has taken effect: %s replied %s", query, got)
		}
	}
}
