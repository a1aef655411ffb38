package commands_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/gateway/commands"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/commandtest"
	"github.com/troupedb/troupe/shard/slot"
)

// fakeCluster is a control.Cluster that records the operations requested of it.
type fakeCluster struct {
	control.Cluster
	mu       sync.Mutex
	calls    []string
	err      error
	links    []control.PeerLink
	topology func() *topology.Topology
	keys     map[topology.MemberNumber]int64
}

func (f *fakeCluster) record(format string, args ...any) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls = append(f.calls, fmt.Sprintf(format, args...))
	return f.err
}

// takeCalls returns the recorded operations and clears the record.
func (f *fakeCluster) takeCalls() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	defer func() { f.calls = nil }()
	return strings.Join(f.calls, ", ")
}

// setKeyCounts sets the key counts that Status reports.
func (f *fakeCluster) setKeyCounts(keys map[topology.MemberNumber]int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.keys = keys
}

// setError makes subsequent operations fail with err.
func (f *fakeCluster) setError(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.err = err
}

func (f *fakeCluster) Status(context.Context) (*control.ClusterStatus, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	st := control.StatusOf(f.topology())
	for n, keys := range f.keys {
		st.Node(n).Keys = keys
	}
	return st, f.err
}
func (f *fakeCluster) Rebalance(context.Context) (int, error) { return 3, f.record("rebalance") }
func (f *fakeCluster) Drain(_ context.Context, force bool, nodes ...topology.MemberNumber) error {
	if len(nodes) > 1 && !force {
		return &catalog.Shortage{Node: "node-4", Needed: 3 << 20, Limit: 2 << 20}
	}
	return f.record("drain %d", nodes[len(nodes)-1])
}
func (f *fakeCluster) Remove(_ context.Context, n topology.MemberNumber) error {
	return f.record("remove %d", n)
}
func (f *fakeCluster) Resume(_ context.Context, name string) error {
	return f.record("resume %s", name)
}

func (f *fakeCluster) Recover(context.Context) error { return f.record("recover") }
func (f *fakeCluster) Move(_ context.Context, shard int, to topology.MemberNumber) error {
	return f.record("move %d to %d", shard, to)
}

func (f *fakeCluster) Split(_ context.Context, shard int, to topology.MemberNumber) error {
	return f.record("split %d to %d", shard, to)
}

func (f *fakeCluster) Links() []control.PeerLink { return f.links }

func nodeID(n int) string { return strings.Repeat(strconv.Itoa(n), 40) }

// startWithFakeCluster starts a node and gives it a fake three-member topology. Member 1 is the node itself, member 2
// is up, and member 3 is down.
func startWithFakeCluster(t *testing.T) (*server.Node, *fakeCluster) {
	node := servertest.Start(t, new(servertest.Catalog).Install)
	topo := node.Server.Topology
	next := *topo.Load()
	next.Epoch, next.ClusterID, next.ClusterName, next.Self, next.Leader = 40, nodeID(9), "test", 1, 2
	next.Voters = []topology.MemberNumber{1, 2, 3}
	next.Members = nil
	for i := 1; i <= 3; i++ {
		next.Members = append(next.Members, topology.Member{
			Number: topology.MemberNumber(i), ID: nodeID(i), Name: fmt.Sprint("node-", i), Zone: "z",
			Host:       fmt.Sprint("10.0.0.", i),
			ClientPort: 6378 + i, GossipPort: 7945 + i, Incarnation: uint64(i), Status: topology.Status{Since: 1000},
		})
	}
	// The third member has no cluster-mode port.
	next.Members[0].ClusterModePort, next.Members[1].ClusterModePort = 7001, 7002
	next.Members[2].State = topology.Down
	next.Assignments = []topology.Assignment{
		{Primary: 1, Epoch: 5}, {Primary: 1, Epoch: 7}, {Primary: 2, Epoch: 6, MoveTarget: 1, MoveID: 8},
		{Primary: 3, Epoch: 4, LostAt: 900, LostKeys: 70},
	}
	topo.Advance(&next)
	f := &fakeCluster{topology: topo.Load, links: []control.PeerLink{
		{Peer: 2, Up: true, Since: 11, Unsent: 5},
		{Peer: 2, Up: true, Since: 12},
		{Peer: 3, Since: 13},
	}}
	f.Cluster = node.Server.Membership.Cluster()
	node.Server.Membership.SetJoined(f)
	return node, f
}

const (
	wantClusterNodes = "1111111111111111111111111111111111111111 10.0.0.1:7001@7946 myself,master - 0 0 7 connected " +
		"0-8191\n" +
		"2222222222222222222222222222222222222222 10.0.0.2:7002@7947 master - 0 0 6 connected 8192-12287\n" +
		"3333333333333333333333333333333333333333 10.0.0.3:6381@7948 master,fail - 0 0 4 disconnected 12288-16383\n"
	wantClusterInfo = "cluster_state:fail\r\ncluster_slots_assigned:16384\r\ncluster_slots_ok:12288\r\n" +
		"cluster_slots_pfail:0\r\n" +
		"cluster_slots_fail:4096\r\ncluster_known_nodes:3\r\ncluster_size:3\r\ncluster_current_epoch:40\r\n" +
		"cluster_my_epoch:7\r\n" +
		"cluster_stats_messages_sent:0\r\ncluster_stats_messages_received:0\r\n" +
		"total_cluster_links_buffer_limit_exceeded:0\r\n"
)

func TestThreeNodeClusterReplies(t *testing.T) {
	node, _ := startWithFakeCluster(t)
	for _, proto := range []string{"2", "3"} {
		c := servertest.DialAt(t, node.ClusterModeAddr())
		c.Do("HELLO " + proto)
		c.Expect("CLUSTER MYID", strconv.Quote(nodeID(1)))
		c.Expect("CLUSTER NODES", strconv.Quote(verbatim(proto, wantClusterNodes)))
		c.Expect("CLUSTER INFO", strconv.Quote(verbatim(proto, wantClusterInfo)))
		c.Expect("CLUSTER SLOTS", "["+
			`[:0 :8191 ["10.0.0.1" :7001 "`+nodeID(1)+`" []]] `+
			`[:8192 :12287 ["10.0.0.2" :7002 "`+nodeID(2)+`" []]] `+
			`[:12288 :16383 ["10.0.0.3" :6381 "`+nodeID(3)+`" []]]]`)
		c.Expect("CLUSTER SHARDS", "["+
			shardsEntry(1, 7001, ":0 :8191", "online")+" "+shardsEntry(2, 7002, ":8192 :12287", "online")+" "+
			shardsEntry(3, 6381, ":12288 :16383", "fail")+"]")
		link := func(since int, events string, unsent int) string {
			return fmt.Sprintf(`["direction" "to" "node" %q "create-time" :%d "events" %q "send-buffer-allocated" :%d `+
				`"send-buffer-used" :%d]`, nodeID(2), since, events, unsent, unsent)
		}
		c.Expect("CLUSTER LINKS", "["+link(11, "rw", 5)+" "+link(12, "r", 0)+"]")
		c.Expect("CLUSTER COUNT-FAILURE-REPORTS "+nodeID(2), ":0")
		c.Expect("CLUSTER COUNT-FAILURE-REPORTS "+nodeID(3), ":1")
		c.Expect("CLUSTER REPLICAS "+nodeID(3), "[]")
		c.Expect("CLUSTER SLAVES "+nodeID(1), "[]")
		c.Expect("CLUSTER SLAVES x", "-ERR Unknown node x")
	}
}

// ROLE, INFO and CLUSTER REPLICAS list the node's in-sync replicas only in cluster mode. WAIT and min-replicas-to-write
// use the smallest replica count of any primary.
func TestReplicaCounts(t *testing.T) {
	node, _ := startWithFakeCluster(t)
	applyChange := func(change func(topo *topology.Topology)) {
		before := node.Server.Topology.Load()
		topo := *before
		topo.Epoch++
		topo.Members, topo.Assignments = slices.Clone(topo.Members), slices.Clone(topo.Assignments)
		change(&topo)
		node.Server.Topology.Advance(&topo)
		node.Server.Admission.ApplyTopology(&topo)
		node.Server.TopologyChanged(before, &topo)
	}
	applyChange(func(topo *topology.Topology) {
		topo.ReplicationFactor = 2
		for i := range topo.Members {
			topo.Members[i].IncarnationID = topology.IncarnationID(i + 1)
		}
		topo.Members[0].InSync = []topology.Replica{{Member: 2, IncarnationID: 2}}
		topo.Members[1].InSync = []topology.Replica{{Member: 1, IncarnationID: 1}}
		for i := range topo.Assignments {
			topo.Assignments[i].InSync = topology.NewMemberSet(topo.Assignments[i].Primary, 1, 2)
		}
		topo.Assignments[3].InSync = topology.MemberSet{3}
	})
	c, clusterMode := servertest.Dial(t, node), servertest.DialAt(t, node.ClusterModeAddr())
	c.Expect("ROLE", `["master" :0 []]`)
	c.Match("INFO replication", `connected_slaves:0\\r\\ntroupe_`)
	clusterMode.Expect("ROLE", `["master" :0 [["10.0.0.2" "7002" "0"]]]`)
	clusterMode.Match("INFO replication", `connected_slaves:1\\r\\nslave0:ip=10.0.0.2,port=7002,state=online,offset=0,`+
		`lag=0\\r\\n.*troupe_replicas_in_sync:1`)
	clusterMode.Expect("CLUSTER REPLICAS "+nodeID(1),
		`["2222222222222222222222222222222222222222 10.0.0.2:7002@7947 slave `+nodeID(1)+` 0 0 7 connected"]`)
	clusterMode.Expect("WAIT 1 0", ":1")
	c.Expect("WAIT 0 0", ":0")
	c.Expect("WAIT 1 10", ":0") // the third node has no replica
	c.Expect("CONFIG SET min-replicas-to-write 1", "+OK")
	key := "key"
	for i := 0; node.Server.Topology.Load().Shard(slot.Of([]byte(key))) > 1; i++ {
		key = fmt.Sprint("key", i)
	}
	c.Expect("SET "+key+" v", "-NOREPLICAS Not enough good replicas to write.")
	waiting := make(chan string)
	go func() { waiting <- c.Do("WAIT 1 0") }()
	for node.Server.Stats.Blocked.Load() == 0 {
		time.Sleep(time.Millisecond)
	}
	applyChange(func(topo *topology.Topology) {
		topo.Assignments[3].Primary, topo.Assignments[3].InSync = 1, topology.MemberSet{1, 2}
	})
	if got := <-waiting; got != ":1" {
		t.Errorf("WAIT: %s", got)
	}
	c.Expect("SET "+key+" v", "+OK")
	applyChange(func(topo *topology.Topology) { topo.Assignments[3].InSync = topology.MemberSet{1} })
	c.Expect("WAIT 1 10", ":0")
}

// verbatim returns a verbatim string as the test client displays it.
func verbatim(proto, text string) string {
	if proto == "3" {
		return "txt:" + text
	}
	return text
}

func shardsEntry(n, port int, slots, health string) string {
	return fmt.Sprintf(`["slots" [%s] "nodes" [["id" %q "port" :%d "ip" "10.0.0.%d" "endpoint" "10.0.0.%[4]d" `+
		`"role" "master" "replication-offset" :0 "health" %[5]q]]]`, slots, nodeID(n), port, n, health)
}

func TestClusterForget(t *testing.T) {
	node, f := startWithFakeCluster(t)
	c := servertest.DialAt(t, node.ClusterModeAddr())
	c.Expect("CLUSTER FORGET x", "-ERR Unknown node x")
	c.Expect("CLUSTER FORGET "+nodeID(1), "-ERR I tried hard but I can't forget myself...")
	c.Match("CLUSTER FORGET "+nodeID(2), "^-ERR node node-2 is up and can be removed only when it is down")
	c.Match("CLUSTER FORGET "+nodeID(3),
		"^-ERR removing node node-3 permanently loses all keys in its 1 shard, which no running node has\\. ")
	f.setKeyCounts(map[topology.MemberNumber]int64{3: 0}) // The count may be out of date.
	c.Match("CLUSTER FORGET "+nodeID(3), "^-ERR removing node node-3 permanently loses all keys")
	failedOver := *f.topology()
	failedOver.Epoch, failedOver.Assignments = failedOver.Epoch+1, slices.Clone(failedOver.Assignments)
	failedOver.Assignments[3].Primary = 2
	node.Server.Topology.Advance(&failedOver)
	c.Expect("CLUSTER FORGET "+nodeID(3), "+OK")
	c.Expect("MULTI", "+OK")
	c.Expect("CLUSTER FORGET "+nodeID(3), "+QUEUED")
	c.Match("EXEC", "^\\[-ERR this command waits for the cluster's catalog, so it cannot run in a transaction")
	if got := f.takeCalls(); got != "remove 3" {
		t.Errorf("unexpected cluster operations: %s", got)
	}
}

func TestTroupeSubcommands(t *testing.T) {
	node, f := startWithFakeCluster(t)
	f.setKeyCounts(map[topology.MemberNumber]int64{3: 187497})
	c := servertest.Dial(t, node)
	for _, s := range [][3]string{ // command, reply pattern, expected cluster operation
		{"TROUPE REBALANCE", ":3", "rebalance"},
		{"TROUPE DRAIN node-2", `\+OK`, "drain 2"},
		{"TROUPE DRAIN " + nodeID(2), `\+OK`, "drain 2"},
		{"TROUPE DRAIN node-1 node-2", "-ERR nothing was drained, because node node-4 would need 3.0 MiB.*FORCE", ""},
		{"TROUPE DRAIN node-1 node-2 FORCE", `\+OK`, "drain 2"},
		{"TROUPE DRAIN 2222", `\+OK`, "drain 2"},
		{"TROUPE DRAIN 10.0.0.1:6379", `\+OK`, "drain 1"},
		{"TROUPE DRAIN 222", "-ERR unknown or ambiguous node '222': the known nodes are node-1, node-2, node-3", ""},
		{"TROUPE DRAIN node-3", "-ERR node node-3 is down and cannot be drained", ""},
		{"TROUPE REMOVE node-3", "-ERR removing node node-3 .*187497.*, run TROUPE REMOVE node-3 YES",
			""},
		{"TROUPE REMOVE node-3 NO", "-ERR syntax error", ""},
		{"TROUPE REMOVE node-3 yes", `\+OK`, "remove 3"},
		{"TROUPE REMOVE node-1", "-ERR node node-1 is up and can be removed only when it is down", ""},
		{"TROUPE MOVE 0 node-2", `\+OK`, "move 0 to 2"},
		{"TROUPE MOVE 0 node-1", `\+OK`, ""},
		{"TROUPE MOVE 2 node-2", `\+OK`, "move 2 to 2"}, // cancels the move in progress
		{"TROUPE MOVE 0 node-3", "-ERR node node-3 is down and cannot accept shards", ""},
		{"TROUPE MOVE 3 node-1", "-ERR shard 3 cannot be moved because its node is down", ""},
		{"TROUPE MOVE 4 node-1", "-ERR no such shard", ""},
		{"TROUPE MOVE x node-1", "-ERR no such shard", ""},
		{"TROUPE SPLIT 0", `\+OK`, "split 0 to 0"},
		{"TROUPE SPLIT 0 node-1", `\+OK`, "split 0 to 1"},
		{"TROUPE SPLIT 0 node-3", "-ERR node node-3 is down and cannot accept shards", ""},
		{"TROUPE SPLIT 3", "-ERR shard 3 cannot be split because its node is down", ""},
		{"TROUPE SPLIT 4", "-ERR no such shard", ""},
		{"TROUPE SPLIT 0 node-1 node-2", "-ERR syntax error", ""},
		{"TROUPE MOVE 1", `-ERR wrong number of arguments for 'troupe\|move' command`, ""},
		{"TROUPE JUGGLE", "-ERR unknown subcommand 'JUGGLE'. Try TROUPE HELP.", ""},
	} {
		c.Match(s[0], "^"+s[1])
		if got := f.takeCalls(); got != s[2] {
			t.Errorf("%s: got cluster operations %q, want %q", s[0], got, s[2])
		}
	}
	f.setError(errors.New("no leader\r\nyet"))
	c.Expect("TROUPE REBALANCE", "-ERR no leader  yet")
	f.setError(fmt.Errorf("propose: %w", context.DeadlineExceeded))
	c.Match("TROUPE REBALANCE", "^-TRYAGAIN the cluster's catalog did not respond in time")
	f.setError(nil)
	c.Expect("PING", "+PONG")
	c.Expect("MULTI", "+OK")
	c.Match("TROUPE STATUS", "^-ERR Command not allowed inside a transaction")
}

// statusOf runs TROUPE STATUS and decodes its JSON reply.
func statusOf(t *testing.T, c *servertest.Client) (st control.ClusterStatus) {
	t.Helper()
	text, err := strconv.Unquote(c.Do("TROUPE STATUS"))
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal([]byte(text), &st); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return st
}

func TestTroupeStatus(t *testing.T) {
	node, _ := startWithFakeCluster(t)
	st := statusOf(t, servertest.Dial(t, node))
	if st.Epoch != 40 || st.Leader != 2 || len(st.Voters) != 3 || len(st.Nodes) != 3 || len(st.Shards) != 4 ||
		len(st.Moves) != 1 {
		t.Errorf("status %+v, want epoch 40, leader 2, 3 voters, 3 nodes, 4 shards and 1 move", st)
	}
	if n := st.Node(1); n == nil || n.Shards != 2 || n.State != "up" || n.Keys != control.Unknown {
		t.Errorf("node 1: %+v", n)
	}
	if s := st.Shards[3]; s.Up || s.Primary != 3 || s.LostAt != 900 || s.LostKeys != 70 || s.FirstSlot != 12288 ||
		s.LastSlot != 16383 {
		t.Errorf("shard 3: %+v", s)
	}
	if m := st.Moves[0]; m.Shard != 2 || m.From != 2 || m.To != 1 || m.ID != 8 || m.KeysLeft != control.Unknown {
		t.Errorf("move: %+v", m)
	}
}

// A node started with --isolated presents itself as a single-node cluster, at the address that the client connected to.
func TestIsolatedNodeClusterReplies(t *testing.T) {
	node := servertest.Start(t)
	c := servertest.DialAt(t, node.ClusterModeAddr())
	id, port := node.Server.Topology.Load().LocalMember().ID, node.ClusterModeAddr().Port
	c.Expect("CLUSTER MYID", strconv.Quote(id))
	c.Expect("CLUSTER NODES",
		strconv.Quote(fmt.Sprintf("%s 127.0.0.1:%d@0 myself,master - 0 0 1 connected 0-16383\n", id, port)))
	c.Expect("CLUSTER SLOTS", fmt.Sprintf(`[[:0 :16383 ["127.0.0.1" :%d %q []]]]`, port, id))
	c.Match("CLUSTER INFO", `^"cluster_state:ok\\r\\ncluster_slots_assigned:16384\\r\\ncluster_slots_ok:16384\\r\\n`)
	c.Expect("CLUSTER LINKS", "[]")
	for _, s := range []string{"READONLY", "READWRITE", "ASKING", "CLUSTER SAVECONFIG"} {
		c.Expect(s, "+OK")
	}
	c.Expect("TROUPE REBALANCE", ":0")
	c.Match("TROUPE DRAIN "+id, "^-ERR catalog: no other node can take the shards")
	c.Match("CLUSTER MEET 127.0.0.1 1", "^-ERR this node is isolated")
	c.Do("SET a 1")
	c.Do("SELECT 3")
	c.Do("SET b 1")
	st := statusOf(t, c)
	for end := time.Now().Add(servertest.Timeout); st.Node(1).Keys != 2 && time.Now().Before(end); st = statusOf(t, c) {
		time.Sleep(10 * time.Millisecond) // The counts come from heartbeats.
	}
	if n := st.Node(1); n.ID != id || n.ClientPort != node.Addr().Port || n.ClusterModePort != port ||
		n.Keys != 2 || n.Shards != 4 {
		t.Errorf("nodes %+v, want node 1 with its ID, both client ports, 2 keys and 4 shards", st.Nodes)
	}
	shardIndex := node.Coordinator.Shards.Topology.Load().Shard(slot.Of([]byte("a")))
	if st.Shards[shardIndex].Keys != 1 ||
		!st.Shards[shardIndex].Up {
		t.Errorf("shard %d: %+v", shardIndex, st.Shards[shardIndex])
	}
}

func TestKeysInSlot(t *testing.T) {
	node := servertest.Start(t)
	c := servertest.DialAt(t, node.ClusterModeAddr())
	keySlot := strconv.Itoa(int(slot.Of([]byte("foo"))))
	c.Expect("CLUSTER KEYSLOT foo", ":"+keySlot)
	c.Expect("CLUSTER KEYSLOT x{foo}", ":"+keySlot)
	c.Expect("CLUSTER COUNTKEYSINSLOT "+keySlot, ":0")
	c.Expect("CLUSTER GETKEYSINSLOT "+keySlot+" 10", "[]")
	for _, k := range []string{"{foo}1", "{foo}2", "{foo}3", "bar"} {
		c.Do("SET " + k + " v")
	}
	c.Expect("CLUSTER COUNTKEYSINSLOT "+keySlot, ":3")
	c.Match("CLUSTER GETKEYSINSLOT "+keySlot+" 2", `^\["{foo}." "{foo}."\]$`)
	c.Match("CLUSTER GETKEYSINSLOT "+keySlot+" 10", `^\["{foo}." "{foo}." "{foo}."\]$`)
	c.Expect("CLUSTER COUNTKEYSINSLOT 16384", "-ERR Invalid slot")
	c.Expect("CLUSTER COUNTKEYSINSLOT -1", "-ERR Invalid slot")
	c.Expect("CLUSTER COUNTKEYSINSLOT x", "-ERR value is not an integer or out of range")
	c.Expect("CLUSTER GETKEYSINSLOT 16384 1", "-ERR Invalid slot or number of keys")
	c.Expect("CLUSTER GETKEYSINSLOT 1 -1", "-ERR Invalid slot or number of keys")
	c.Expect("CLUSTER GETKEYSINSLOT 1 x", "-ERR value is not an integer or out of range")
	c.Expect("MULTI", "+OK")
	c.Expect("SET {foo}4 v", "+QUEUED")
	c.Expect("CLUSTER COUNTKEYSINSLOT "+keySlot, "+QUEUED")
	c.Expect("EXEC", "[+OK :4]")
}

func TestUnsupportedClusterSubcommands(t *testing.T) {
	node := servertest.Start(t)
	c := servertest.DialAt(t, node.ClusterModeAddr())
	for _, line := range []string{
		"ADDSLOTS 1", "ADDSLOTSRANGE 1 2", "BUMPEPOCH", "DELSLOTS 1", "DELSLOTSRANGE 1 2", "FAILOVER", "FLUSHSLOTS",
		"MEET h 1",
		"REPLICATE x", "RESET", "SET-CONFIG-EPOCH 1", "SETSLOT 1 STABLE",
	} {
		c.Match("CLUSTER "+line, "^-ERR .*`troupe ")
	}
	c.Expect("CLUSTER NOSUCH", "-ERR unknown subcommand 'NOSUCH'. Try CLUSTER HELP.")
	c.Expect("CLUSTER", "-ERR wrong number of arguments for 'cluster' command")
	c.Expect("CLUSTER NODES x", "-ERR wrong number of arguments for 'cluster|nodes' command")
}

// The COMMAND output for the cluster commands matches the output recorded from Redis.
func TestClusterSpecsMatchRedis(t *testing.T) {
	var specs []*command.Spec
	subs := 0
	for _, spec := range commands.Specs() {
		switch spec.Name {
		case "cluster":
			subs = len(spec.Subs)
			fallthrough
		case "asking", "readonly", "readwrite":
			specs = append(specs, spec)
		}
	}
	table, err := command.NewTable(specs)
	if err != nil {
		t.Fatal(err)
	}
	if len(specs) != 4 {
		t.Errorf("got %d specs, want 4", len(specs))
	}
	commandtest.CompareRecorded(t, table, nil)
	for _, want := range commandtest.Specs(t) {
		if want.Name == "cluster" && len(want.Subs) != subs {
			t.Errorf("CLUSTER has %d subcommands, but Redis has %d", subs, len(want.Subs))
		}
	}
}
