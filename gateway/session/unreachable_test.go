package session_test

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// Clients often pipeline WATCH without checking its reply, so a failed WATCH must make the next EXEC fail too.
func TestFailedWatchFailsExec(t *testing.T) {
	t.Parallel()
	tc := newTestCluster(t, 2, false)
	local, remote, c := keyInShard(0, 1), keyInShard(1, 1), tc.dial(0)
	expectPrefix := func(want string, args ...string) {
		t.Helper()
		if got := c.do(args...); !strings.HasPrefix(got, want) {
			t.Errorf("%s replied %q, want prefix %s", args, got, want)
		}
	}
	expectExec := func(want string) {
		t.Helper()
		c.expect("MULTI", "+OK", "SET "+local+" x", "+QUEUED")
		expectPrefix(want, "EXEC")
	}
	tc.setState(1, topology.Down, 0)

	expectPrefix("-CLUSTERDOWN", "WATCH", local, remote)
	c.expect("WATCH "+local, "+OK")
	expectExec("-EXECABORT")
	c.expect("GET "+local, "nil")
	expectExec("*[+OK]")

	expectPrefix("-CLUSTERDOWN", "WATCH", remote)
	c.expect("UNWATCH", "+OK")
	expectExec("*[+OK]")

	// WATCH can also be rejected before it runs.
	server := tc.nodes[0].Server
	server.Loading.SetReason("a test")
	expectPrefix("-LOADING", "WATCH", local)
	if err := server.FinishLoading(func() error { return nil }); err != nil {
		t.Fatal(err)
	}
	expectExec("-EXECABORT")

	// As in Redis, a malformed WATCH has no effect.
	expectPrefix("-ERR wrong number", "WATCH")
	expectExec("*[+OK]")
}

// A command that needs every node must fail if a node does not respond. It must not return a partial result.
func TestClusterWideCommandsReportAnUnreachableNode(t *testing.T) {
	t.Parallel()
	tc, proxies := newProxiedCluster(t, 2)
	c := tc.dial(0)
	remoteClient := strings.TrimPrefix(tc.dial(1).do("CLIENT", "ID"), ":")
	proxies[1].partitioned.Store(true)
	tc.nodes[0].Server.PeerNet.Suspect(2, true)
	for _, command := range []string{
		"KEYS *", "SCAN 0 COUNT 1000", "DBSIZE", "RANDOMKEY", "FLUSHALL", "FLUSHDB", "SWAPDB 0 1",
		"SCRIPT FLUSH", "SCRIPT KILL", "SCRIPT EXISTS " + strings.Repeat("0", 40), "FUNCTION STATS",
		"CLIENT LIST", "CLIENT KILL TYPE pubsub", "CLIENT PAUSE 0", "CLIENT TRACKING ON REDIRECT " + remoteClient,
		"PUBSUB CHANNELS", "PUBSUB NUMSUB news", "PUBSUB NUMPAT",
	} {
		if got := c.do(strings.Fields(command)...); !strings.HasPrefix(got, "-CLUSTERDOWN") {
			t.Errorf("%s replied %q, want CLUSTERDOWN", command, got)
		}
	}
}
