package apps

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/freeport"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/resp/client"
)

const (
	nodes       = 3
	waitTimeout = 2 * time.Minute
)

// startServers starts a redis-server and a Troupe cluster. It returns the redis-server's port and one cluster node's
// port.
func startServers(t *testing.T) (redis, troupe string) {
	return portOf(target.StartRedis8(t, "--enable-debug-command", "yes").Addr), startCluster(t)
}

func portOf(addr string) string { return strings.TrimPrefix(addr, "127.0.0.1:") }

// startCluster starts a Troupe cluster, and returns the port of one node.
func startCluster(t *testing.T) string {
	var troupe string
	gossip, err := freeport.Find(nodes)
	if err != nil {
		t.Fatal(err)
	}
	for i, port := range gossip {
		flags := fmt.Sprintf("--isolated=false --enable-debug-command yes --console-port 0 --gossip-port %d "+
			"--cluster apps%d --join 127.0.0.1:%[2]d", port, gossip[0])
		if i == 0 {
			flags += " --bootstrap-expect 1 --auto-split no" // A split would abort the suites' WATCH transactions.
			flags += " --placement sparse"
		}
		node := target.Start(t, target.Options{Args: strings.Fields(flags)})
		t.Cleanup(node.Kill) // skip the graceful handoff
		troupe = node.Addr
	}
	for end := time.Now().Add(waitTimeout); !clusterReady(troupe); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the shards were not balanced across the nodes in time")
		}
	}
	return portOf(troupe)
}

// clusterReady reports whether every node has its share of the shards and an in-sync replica.
func clusterReady(addr string) bool {
	c, err := client.Dial(addr, waitTimeout)
	if err != nil {
		return false
	}
	defer c.Close()
	var st control.ClusterStatus
	v, _ := c.Do(waitTimeout, "TROUPE", "STATUS")
	return json.Unmarshal(v.Text, &st) == nil && len(st.Nodes) == nodes && len(st.Moves) == 0 &&
		!slices.ContainsFunc(st.Nodes, func(n control.NodeStatus) bool {
			return n.Shards < len(st.Shards)/nodes || len(n.InSync) == 0
		})
}
