package main

import (
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/cmd/troupe/internal/clustercmd/statustest"
)

func TestStopAndRiskyDrainsAsk(t *testing.T) {
	f := &fakeCluster{st: statustest.ThreeNodeStatus()}
	f.st.ReplicationFactor = 2
	for i := range f.st.Nodes {
		f.st.Nodes[i].State, f.st.Nodes[i].OnDisk = "up", true
	}
	port := startTestNode(t, f)
	for args, warning := range map[string]string{
		"stop":                 "This stops ALL nodes",
		"shrink 1":             "Draining node-2, node-3 leaves all keys on 1 node. All shards",
		"drain node-1 --force": "Draining node-1 leaves all keys on 2 nodes. With fewer than three voters",
	} {
		want := `Cluster "shop" at 127.0.0.1:` + port + " has 3 nodes and 1,422,074 keys.\n" + warning
		_, err := runCommand(t.Context(), strings.Fields("cluster "+args+" --port "+port)...)
		if calls := f.takeCalls(); err == nil || !strings.HasPrefix(err.Error(), want) || calls != "" {
			t.Errorf("%s: got %v and the calls %q, want %s", args, err, calls, want)
		}
	}
}

func TestReplacingDataNamesTheCluster(t *testing.T) {
	port, c := startWithKeys(t)
	file := saveSnapshot(t, c)
	node := cli.NodeClient{Host: "127.0.0.1"}
	node.Port, _ = strconv.Atoi(port)
	defer node.Close()
	_, err := node.Call("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() end)")
	if err != nil {
		t.Fatal(err)
	}
	expectText(t, "will delete its function libraries", "import", file, "--port", port)
	c.Expect("MSET a 1 b 2", "+OK")
	c.Expect("MOVE a 3", ":1")
	for _, args := range []string{"import", "restore --replace", "restore --overwrite"} {
		expectText(t, `Cluster "troupe" at 127.0.0.1:`+port+" has 1 node and 2 keys.",
			append(strings.Fields(args), file, "--port", port)...)
	}
}
