package server_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/shard/slot"
)

// TestSlotCommandsOnACluster checks that CLUSTERSCAN covers all nodes wherever its calls are sent, and that each slot
// appears in the CLUSTER SLOT-STATS of exactly one node.
func TestSlotCommandsOnACluster(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	withBothDrivers(t, func(t *testing.T, nodes []*server.Node, clients []*redis.Client) {
		const keys = 200
		for i := range keys {
			expect(t, clients[0], "OK", "SET", i, "v")
		}
		clients = clusterModeClients(t, nodes)
		seen := map[any]bool{}
		for i, cursor := 0, any("0"); i == 0 || cursor != "0"; i++ {
			page, err := clients[i%len(clients)].Do(t.Context(), "CLUSTERSCAN", cursor, "COUNT", 7).Slice()
			if err != nil {
				t.Fatal(err)
			}
			cursor = page[0]
			for _, key := range page[1].([]any) {
				seen[key] = true
			}
		}
		slots, counted := 0, int64(0)
		for _, c := range clients {
			list, err := c.Do(t.Context(), "CLUSTER", "SLOT-STATS", "ORDERBY", "KEY-COUNT").Slice()
			if err != nil {
				t.Fatal(err)
			}
			slots += len(list)
			for _, entry := range list {
				counted += entry.([]any)[1].(map[any]any)["key-count"].(int64)
			}
		}
		if len(seen) != keys || counted != keys || slots != slot.Count {
			t.Errorf("scanned %d keys and counted %d in %d slots, want %d keys", len(seen), counted, slots, keys)
		}
	})
}

// TestValkeyCommandsCoverAllNodes sends each command to a node other than the one that holds what it looks for.
func TestValkeyCommandsCoverAllNodes(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	withBothDrivers(t, func(t *testing.T, nodes []*server.Node, clients []*redis.Client) {
		expect(t, clients[0], "2", "EVAL", "return 2", 0)
		expect(t, clients[1], "return 2", "SCRIPT", "SHOW", "7f923f79fe76194c868d7e1d0820de36700eb649")

		remoteKey, value := keysOn(nodes, 0)[2], strings.Repeat("x", 2<<20)
		expect(t, clients[0], "OK", "SET", remoteKey, value)
		do(t, clients[0], "GET", remoteKey)
		do(t, clients[0], "GETRANGE", remoteKey, 0, -1)
		expect(t, clients[1], "1", "COMMANDLOG", "LEN", "large-request")
		replies := do(t, clients[1], "COMMANDLOG", "GET", -1, "large-reply")
		for _, want := range []string{"2097164 [get]", fmt.Sprintf("[GETRANGE %s 0 -1]", remoteKey)} {
			if !strings.Contains(replies, want) {
				t.Errorf("the log of large replies lacks %q: %s", want, replies)
			}
		}

		named := dialRESP(t, nodes[2])
		named.send("CLIENT SETNAME wanted")
		named.expect("+OK")
		waitUntil(t, "the name to be listed", func() bool {
			return strings.Count(do(t, clients[0], "CLIENT", "LIST", "NAME", "wanted"), "\n") == 1
		})
		expect(t, clients[0], "1", "CLIENT", "KILL", "NAME", "wanted", "NOT-DB", 1)
	})
}
