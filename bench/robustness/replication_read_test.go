package robustness

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
)

// TestReplicaReads checks that a replica serves reads locally after READONLY, with the same results as the primary, and
// that READWRITE disables local reads.
func TestReplicaReads(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startReplicated(t, 2)
	primary, key := c.nodes[0].client(1), c.keyOf(c.nodes[0], "k")
	reader := redis.NewClient(&redis.Options{
		Addr: c.nodes[1].clusterModeAddr(), PoolSize: 1, ReadTimeout: replyTimeout,
	})
	defer reader.Close()
	do := func(at *redis.Client, command string) string {
		var args []any
		for word := range strings.FieldsSeq(strings.ReplaceAll(command, "@", key)) {
			args = append(args, word)
		}
		return fmt.Sprint(at.Do(t.Context(), args...).Result())
	}
	count := func() string { return infoField(t, c.nodes[1].addr(), "troupe_replica_reads") }
	for _, tc := range []struct {
		mode, write, read string
		fromReplica       bool
	}{
		{"READONLY", "DEL @", "GET @", true},
		{"READONLY", "SET @ v EX 1000", "GET @", true},
		{"READONLY", "SET @ v", "HGET @ f", true},
		{"READONLY", "HSET @ f v", "HGET @ f", true},
		{"READONLY", "ZADD @ 2 b 1 a", "ZRANGE @ 0 -1 WITHSCORES", true},
		{"READONLY", "SETRANGE @ 100000 v", "STRLEN @", false},
		{"READWRITE", "SET @ v", "GET @", false},
	} {
		do(reader, tc.mode)
		do(primary, "DEL @")
		do(primary, tc.write)
		c.await(fmt.Sprint(tc), func() string {
			before := count()
			if got, want := do(reader, tc.read), do(primary, tc.read); got != want ||
				(count() != before) != tc.fromReplica {
				return fmt.Sprintf("got %s, want %s, after %s replica reads", got, want, before)
			}
			return ""
		})
	}
	for command, want := range map[string]string{ // these nodes have no persistence
		"WAITAOF 1 0 0": "appendonly is disabled", "WAITAOF 2 0 0": "between 0 and 1",
		"WAITAOF 0 -1 0": "must be positive",
		"WAITAOF 0 0 -1": "timeout is negative", "WAITAOF 0 0 0": "[0 0]", "WAITAOF 0 1 50": "[0 0]",
	} {
		if got := do(primary, command); !strings.Contains(got, want) {
			t.Errorf("%s: %s", command, got)
		}
	}
}
