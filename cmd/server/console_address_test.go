package server_test

import (
	"net/http"
	"testing"

	"github.com/troupedb/troupe/bench/freeport"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
)

// TestConsoleAddressesAreInTheCatalog verifies that a node knows the other nodes' console ports without polling them.
func TestConsoleAddressesAreInTheCatalog(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	configs := bootstrapConfigs(t, 2)
	ports, err := freeport.Find(len(configs))
	if err != nil {
		t.Fatal(err)
	}
	for i := range configs {
		configs[i].Console = server.ConsoleConfig{Port: ports[i], Explicit: true}
	}
	nodes, clients := joinAll(t, configs)
	for _, node := range nodes {
		t.Cleanup(node.Stop)
	}
	for i, c := range clients {
		eventually(t, "both nodes to join", func() bool {
			return len(nodes[i].Coordinator.Shards.Topology.Load().Members) == 2
		})
		for _, n := range status(t, c).Nodes {
			if want := ports[n.Name[1]-'1']; n.ConsolePort != want {
				t.Errorf("console port of %s is %d, want %d", n.Name, n.ConsolePort, want)
			}
		}
	}
	origin, other := "http://"+nodes[0].ConsoleAddr().String(), "http://"+nodes[1].ConsoleAddr().String()
	code, text := fetch(t, "POST", other+"/run", `{"line":"PING"}`, "Origin", origin, "Sec-Fetch-Site", "same-site")
	if code != http.StatusOK {
		t.Errorf("request from one node's console to another failed: %d %s", code, text)
	}
}
