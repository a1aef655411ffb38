package robustness

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
)

// TestSentinelClients checks that Sentinel-aware clients discover a node, and switch to another node when it is killed.
func TestSentinelClients(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c, ctx := startReplicated(t, 3), testContext(t)
	for _, script := range []string{"sentinel.py", "sentinel.js"} {
		t.Run(script, func(t *testing.T) { runClientScript(t, script, c.nodes[1].addr()) })
	}
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "any", SentinelAddrs: []string{c.nodes[0].addr()}, ReadTimeout: waitTimeout,
	})
	defer client.Close()
	eventually(t, "a write", func() bool { return client.Set(ctx, "k", "v", 0).Err() == nil })
	c.awaitInSync(c.nodes...)
	c.nodes[0].kill()
	eventually(t, "the client to read the key from a node that it discovered", func() bool {
		return client.Get(ctx, "k").Val() == "v"
	})
}

// TestSentinelClientSkipsNodeWithoutQuorum checks that redis-py asks the next node, which it does not do after an error
// reply. A separate cluster stands in for the side of a partition that has the quorum.
func TestSentinelClientSkipsNodeWithoutQuorum(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c, healthy := startCluster(t, 3), startCluster(t, 1).nodes[0]
	c.nodes[1].kill()
	c.nodes[2].kill()
	conn := dial(t, c.nodes[0].addr())
	eventually(t, "the node to lose quorum", func() bool {
		return strings.Contains(do(t, conn, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"), "NOQUORUM")
	})
	runClientScript(t, "sentinel-quorum.py", c.nodes[0].addr(), fmt.Sprint(healthy.port))
}

func TestSentinelAcceptsValkeyNames(t *testing.T) {
	t.Parallel()
	conn := dial(t, startCluster(t, 1).nodes[0].addr())
	for valkey, redis := range map[string]string{
		"GET-PRIMARY-ADDR-BY-NAME m": "GET-MASTER-ADDR-BY-NAME m", "PRIMARY m": "MASTER m", "PRIMARIES": "MASTERS",
	} {
		got := do(t, conn, strings.Fields("SENTINEL "+valkey)...)
		if want := do(t, conn, strings.Fields("SENTINEL "+redis)...); got != want {
			t.Errorf("SENTINEL %s: got %s, want %s", valkey, got, want)
		}
	}
}

// TestAnnouncedAddresses checks that each node reports the other nodes' announced addresses to clients.
func TestAnnouncedAddresses(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startCluster(t, 2, "--cluster-announce-ip", "192.0.2.1", "--cluster-announce-hostname", "db.example",
		"--cluster-announce-port", "7001", "--replica-announce-port", "7002")
	plain, clusterMode := dial(t, c.nodes[0].addr()), dial(t, c.nodes[0].clusterModeAddr())
	expect := func(got, want string) {
		t.Helper()
		if got = strings.Join(strings.Fields(got), " "); !strings.Contains(got, want) ||
			strings.Contains(got, "127.0.0.") {
			t.Errorf("%s, want %s for all nodes", got, want)
		}
	}
	expect(do(t, clusterMode, "CLUSTER", "SLOTS"), `"192.0.2.1" :7001`)
	expect(do(t, clusterMode, "CLUSTER", "NODES"), " 192.0.2.1:7001@")
	expect(do(t, plain, "SENTINEL", "SENTINELS", "any"), `"ip" "192.0.2.1" "port" "7002"`)
	do(t, plain, "CONFIG", "SET", "cluster-preferred-endpoint-type", "hostname")
	expect(do(t, clusterMode, "CLUSTER", "SLOTS"), `"db.example" :7001`)
	expect(do(t, clusterMode, "CLUSTER", "SHARDS"), `"endpoint" "db.example"`)
}

func TestBrowserOnClientPort(t *testing.T) {
	t.Parallel()
	consolePort := fmt.Sprint(freePorts(t, 1)[0])
	req, err := http.NewRequestWithContext(testContext(t), "GET",
		"http://"+startNode(t, "--console-port", consolePort).Addr,
		nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Accept", "text/html,*/*")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if text, err := io.ReadAll(resp.Body); !strings.Contains(string(text), "http://127.0.0.1:"+consolePort) {
		t.Errorf("the response does not link to the console: %q, %v", text, err)
	}
}
