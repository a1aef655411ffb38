package health

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// threeNodeStatus returns the status of a cluster of three nodes with four shards each, at the given replication
// factor.
func threeNodeStatus(replicationFactor int) *control.ClusterStatus {
	st := &control.ClusterStatus{Quorum: true, Voters: []topology.MemberNumber{1, 2, 3},
		ReplicationStatus: control.ReplicationStatus{ReplicationFactor: replicationFactor}}
	for i := range 12 {
		st.Shards = append(st.Shards, control.ShardStatus{Shard: i, Primary: topology.MemberNumber(i%3 + 1), Up: true})
	}
	for i, name := range []string{"a", "b", "c"} {
		n := control.NodeStatus{
			Number: topology.MemberNumber(i + 1), Name: name, State: "up", NodeData: control.NodeData{Shards: 4},
		}
		if replicationFactor > 1 {
			setReplicas(st, n.Number, replicas{InSync: members{n.Number%3 + 1}})
		}
		st.Nodes = append(st.Nodes, n)
	}
	return st
}

type (
	members  = []topology.MemberNumber
	replicas = control.ShardReplicas
)

// setReplicas gives all shards of a primary the same replicas.
func setReplicas(st *control.ClusterStatus, primary topology.MemberNumber, r replicas) {
	r.UnderReplicated = len(r.InSync) < st.ReplicationFactor-1
	for i := range st.Shards {
		if st.Shards[i].Primary == primary {
			st.Shards[i].ShardReplicas = r
		}
	}
}

// reporting returns a cluster in which every node that is up has reported that it has no problems.
func reporting(st *control.ClusterStatus) *Cluster {
	c := &Cluster{Status: st, Now: 100_000}
	for _, n := range upDataNodes(st) {
		c.Nodes = append(c.Nodes, stats.NodeReport{Number: int(n.Number), Shards: []stats.Shard{{Keys: 1}}})
	}
	return c
}

// commands returns the Redis commands that a finding suggests.
func commands(f *Finding) string {
	var list []string
	for _, a := range f.Actions {
		list = append(list, a.Redis)
	}
	return strings.Join(list, "; ")
}

// failSecondNode makes the second node unreachable.
func failSecondNode(st *control.ClusterStatus) {
	st.Nodes[1].State, st.Nodes[1].LastHeartbeat = control.Unreachable, 98_000
	for i := range st.Shards {
		st.Shards[i].Up = st.Shards[i].Primary != 2
	}
}

func TestEvaluate(t *testing.T) {
	for name, c := range map[string]struct {
		replicationFactor int
		change            func(*control.ClusterStatus)
		level             Level
		want              []string // substrings of the first finding's summary and detail
		action            string
	}{
		"healthy": {2, func(*control.ClusterStatus) {}, OK,
			[]string{"No action is needed", "12 shards are available, with a replication factor of 2"}, ""},
		"one voter": {2, func(st *control.ClusterStatus) {
			st.Voters = []topology.MemberNumber{2}
		}, OK, []string{"Losing b would lose quorum"}, ""},
		"just bootstrapped": {2, func(st *control.ClusterStatus) {
			st.Voters = []topology.MemberNumber{1, 2}
		}, OK, []string{"until more nodes become voters"}, ""},
		"replacement replica syncing": {2, func(st *control.ClusterStatus) {
			st.Shards[0].Syncing = members{3}
		}, OK, []string{"still syncing"}, ""},
		"second replica missing": {3, func(*control.ClusterStatus) {}, Warn,
			[]string{"12 shards are under-replicated", "fewer than the replication factor"}, ""},
		"two nodes and a witness": {2, func(st *control.ClusterStatus) {
			st.Nodes[2] = control.NodeStatus{
				Number: 3, Name: "c", State: "up", NodeData: control.NodeData{Witness: true},
			}
			for i := range st.Shards {
				st.Shards[i].Primary = topology.MemberNumber(i%2 + 1)
			}
		}, OK,
			[]string{"factor of 2", "Any one node can fail"}, ""},
		"replication off": {1, func(*control.ClusterStatus) {}, OK,
			[]string{"but replication is off"}, "CONFIG SET replication-factor 2"},
		"failed with a replica": {2, failSecondNode, Critical, []string{"4 of 12 shards are unavailable",
			"b stopped responding 2 s ago", "in-sync replicas on c will take over", "No action is needed"}, ""},
		"failed without a replica": {1, failSecondNode, Critical, []string{"4 of 12 shards", "has no replica"},
			"TROUPE REMOVE b"},
		"failed with data on disk": {1, func(st *control.ClusterStatus) {
			failSecondNode(st)
			st.Nodes[1].OnDisk = true
		}, Critical, []string{"b with its own --dir", "an empty --dir", "empties its 4 shards"}, "TROUPE REMOVE b"},
		"failed together with its replica": {2, func(st *control.ClusterStatus) {
			failSecondNode(st)
			st.Nodes[2].State = control.Unreachable
		}, Critical, []string{"replicas are not responding"}, ""},
		"down after failover": {2, func(st *control.ClusterStatus) {
			failSecondNode(st)
			st.Nodes[1].Shards = 0
			for i := range st.Shards {
				if st.Shards[i].Primary == 2 {
					st.Shards[i].Primary, st.Shards[i].Up = 3, true
				}
			}
		}, Warn, []string{"b is down. All data is available."}, "TROUPE REMOVE b"},
		"more nodes than shards": {2, func(st *control.ClusterStatus) {
			st.Shards = st.Shards[:2]
		}, Warn, []string{"1 of 3 nodes cannot be the primary", "auto-split"}, ""},
		"replica missing": {2, func(st *control.ClusterStatus) {
			setReplicas(st, 1, replicas{})
		}, Warn, []string{"4 shards are under-replicated", "Re-replication is automatic"}, ""},
		"no quorum": {2, func(st *control.ClusterStatus) {
			failSecondNode(st)
			st.Quorum = false
		}, Critical, []string{"lost quorum", "b"}, "TROUPE RECOVER"},
	} {
		t.Run(name, func(t *testing.T) {
			st := threeNodeStatus(c.replicationFactor)
			c.change(st)
			if strings.HasPrefix(c.action, "TROUPE REMOVE") { // Only a node that is down can be removed.
				st.Nodes[1].State = topology.Down.String()
			}
			f := Evaluate(reporting(st))[0]
			for _, want := range c.want {
				if !strings.Contains(f.Summary+" "+f.Detail, want) {
					t.Errorf("%q, %q does not contain %q", f.Summary, f.Detail, want)
				}
			}
			if f.Level != c.level || commands(&f) != c.action {
				t.Errorf("got %s with action %q, want %s with %q", f.Level, commands(&f), c.level, c.action)
			}
		})
	}
}

// TestGracefulRestart checks that neither the status nor the findings report re-replication during a graceful restart,
// because none is started.
func TestGracefulRestart(t *testing.T) {
	for _, state := range []topology.State{topology.Leaving, topology.Down} {
		topo := &topology.Topology{
			Slots: topology.EvenSlots(3), ReplicationFactor: 2, Voters: []topology.MemberNumber{1, 2, 3},
		}
		for i, name := range []string{"a", "b", "c"} {
			m := topology.Member{
				Number: topology.MemberNumber(i + 1), Name: name, Status: topology.Status{State: topology.Up},
			}
			m.IncarnationID = topology.IncarnationID(i + 1)
			topo.Members = append(topo.Members, m)
		}
		topo.Members[1].State, topo.Members[1].Restarting = state, true
		topo.Members[2].InSync = []topology.Replica{{Member: 1, IncarnationID: 1}}
		topo.Assignments = []topology.Assignment{
			{Primary: 1, InSync: topology.MemberSet{1}, Wanted: topology.MemberSet{2}},
			{Primary: 3, InSync: topology.MemberSet{3}, Wanted: topology.MemberSet{2}, PreferredPrimary: 2},
			{Primary: 3, InSync: topology.MemberSet{3, 1}, Wanted: topology.MemberSet{1}},
		}
		st := control.StatusOf(topo)
		for _, n := range st.Nodes {
			if len(n.Syncing) > 0 {
				t.Errorf("%s: %s is reported as syncing to %v", state, n.Name, n.Syncing)
			}
		}
		findings := Evaluate(&Cluster{Status: st, Nodes: []stats.NodeReport{{Vitals: stats.Vitals{ReplaceAfter: 90}}}})
		if len(findings) != 1 || findings[0].Name != "node_restarting" ||
			!strings.Contains(findings[0].Detail, "down for 90 s (replace-after). Until then, 2 shards are under") {
			t.Errorf("%s: %+v", state, findings)
		}
	}
}

func TestVitals(t *testing.T) {
	type node = stats.NodeReport
	baseline := &stats.Baseline{P99: stats.Range{0.5, 1}}
	for want, change := range map[string]func(*node){
		"b has used 91%":          func(n *node) { n.MemoryLimit = 100 },
		"The cluster is healthy.": func(n *node) { n.MemoryLimit, n.Vitals.Evicts = 100, true },
		"The cluster is healthy. No action": func(n *node) {
			n.Vitals.Baseline, n.Vitals.P99 = baseline, 2.5
		},
		"b will run out of memory in 15 min": func(n *node) { n.Vitals.Growth = 1 },
		"b is slower than usual": func(n *node) {
			n.Vitals.Baseline, n.Vitals.P99 = baseline, 4
		},
		"9,000 client connections; the limit is 10,000": func(n *node) { n.Vitals.MaxClients = 10_000 },
		"has 20 MB of unread output":                    func(n *node) { n.Vitals.MaxOutputBuffer = 20e6 },
		"b cannot write to its disk":                    func(n *node) { n.Vitals.DiskFull = true },
		"b is out of memory and refusing writes": func(n *node) {
			n.MemoryLimit, n.Vitals.Memory.Exhausted, n.Vitals.AlertSilence = 90, true, "out_of_memory:200"
		},
		"refused, because the last snapshot": func(n *node) {
			n.Vitals.SaveFailed, n.Vitals.SaveBlocksWrites, n.Vitals.AlertSilence = true, true, "save_failed:200"
		},
		"b is refusing writes": func(n *node) {
			n.Shards = []stats.Shard{{}}
			n.Vitals.DiskFull, n.Vitals.AlertSilence = true, "disk_full:200"
		},
		"Writes are refused": func(n *node) { n.Vitals.TooFewReplicas = true },
		"is 85% full": func(n *node) {
			n.Vitals.DiskUsage, n.Vitals.AlertSilence = 0.85, "disk:100 slow:200"
		},
		"There are no new alerts": func(n *node) {
			n.Vitals.DiskUsage, n.Vitals.AlertSilence = 0.85, "slow:1 disk:200"
		},
		"takes 300 ms to sync":   func(n *node) { n.Vitals.SyncMillis = 300 },
		"could not be saved":     func(n *node) { n.Vitals.SaveFailed = true },
		"expires in 3 days":      func(n *node) { n.Vitals.CertExpiry = 3 * 86_400_000 },
		"One key uses 70 MB":     func(n *node) { n.Vitals.LargestKey.Bytes = 70e6 },
		"recovered from a panic": func(n *node) { n.Vitals.Panics = 1 },
		"One key accounts for 50% of all": func(n *node) {
			n.HotKeys, n.Vitals.KeyTime = []stats.HotKey{{Name: "k", Busy: 0.2}}, 0.4
		},
		"No action is needed.": func(n *node) {
			n.HotKeys, n.Vitals.KeyTime = []stats.HotKey{{Name: "waited for", Busy: 1}}, 4
		},
		"Slot 7 has 90% of the commands of busy shard 4": func(n *node) {
			n.Shards = []stats.Shard{{Shard: 4, Rate: 50_000, HotSlot: &stats.HeavySlot{Slot: 7, Share: 0.9}}}
		},
		"Shard 4 runs 12.0 times": func(n *node) {
			n.Shards = []stats.Shard{{Shard: 4, Rate: 50_000}}
		},
	} {
		n := node{
			Number: 2, MemoryLimit: 1000, History: stats.Series{Step: 1,
				Samples: []stats.Sample{{Values: stats.Values{stats.Memory: 91, stats.Clients: 9000, stats.CPU: 0.3}}}},
		}
		change(&n)
		if f := Evaluate(&Cluster{Status: threeNodeStatus(2), Nodes: []node{n, {Number: 1}, {Number: 3}},
			Now: 100_000})[0]; !strings.Contains(f.Summary, want) {
			t.Errorf("got %+v, want %s", f, want)
		}
	}
}

// The journal reports what changed between two topologies.
func TestJournal(t *testing.T) {
	topologyAt := func(epoch uint64, change func(*topology.Topology)) *topology.Topology {
		topo := &topology.Topology{
			Epoch: epoch, ClusterID: "x", ReplicationFactor: 1, Assignments: make([]topology.Assignment, 6),
		}
		for i, name := range []string{"a", "b"} {
			topo.Members = append(topo.Members, topology.Member{Number: topology.MemberNumber(i + 1), Name: name,
				Incarnation: 1, Status: topology.Status{State: topology.Up}})
		}
		for i := range topo.Assignments {
			topo.Assignments[i].Primary = 1
		}
		change(topo)
		return topo
	}
	move := func(n int) func(*topology.Topology) {
		return func(topo *topology.Topology) {
			for i := range n {
				topo.Assignments[i].Primary, topo.Assignments[i].MoveReason = 2, uint8(placement.Even)
			}
		}
	}
	var j Journal
	j.Observe(topologyAt(1, move(0)), 0)
	j.Observe(topologyAt(2, move(1)), 1000)
	j.Observe(topologyAt(3, move(3)), 2000) // merged with the previous move
	j.Observe(topologyAt(4, func(topo *topology.Topology) {
		move(3)(topo)
		topo.Members[1].State = topology.Down
	}), 3000)
	j.Observe(topologyAt(5, func(topo *topology.Topology) {
		topo.Failovers = []topology.Failover{
			{From: 2, To: 1, FromName: "b", ToName: "a", At: 4000, UnresponsiveMillis: 2600, Shards: 3},
		}
		topo.Members[1].Incarnation = 0
		for i := range 3 {
			topo.Assignments[i].Epoch = 1
			topo.Assignments[i].Origin = topology.Origin{Kind: topology.OriginFailedOver, From: 7}
		}
		topo.Members[1].State = topology.Down
	}), 4000)
	var got []string
	for _, e := range j.All() {
		got = append(got, e.Message)
	}
	want := "a took over 3 shards from b, which had been unresponsive for 2.6 s; b went down; 3 shards moved from a " +
		"to b: giving each node its share of the slots"
	if s := strings.Join(got, "; "); s != want {
		t.Errorf("got  %s\nwant %s", s, want)
	}
}

// A problem on one node does not hide the same or a different problem on another node.
func TestFindingsCoverAllNodes(t *testing.T) {
	st := threeNodeStatus(2)
	for i, name := range []string{"d", "e"} {
		st.Nodes = append(st.Nodes, control.NodeStatus{Number: topology.MemberNumber(4 + i), Name: name, State: "down"})
	}
	nodes := []stats.NodeReport{{Number: 1}, {Number: 2}, {Number: 3}}
	nodes[0].Vitals.DiskUsage, nodes[1].Vitals.DiskFull, nodes[2].Vitals.DiskUsage = 0.9, true, 0.95
	var text string
	for _, f := range Evaluate(&Cluster{Status: st, Nodes: nodes}) {
		text += f.Summary + " " + f.Advice() + "\n"
	}
	for _, want := range []string{
		"disk of a", "b cannot write", "disk of c", "d and e are down", "remove d", "remove e",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing:\n%s", want, text)
		}
	}
}

func TestFindingsNameTheirNodes(t *testing.T) {
	st := threeNodeStatus(2)
	failSecondNode(st)
	c := reporting(st)
	for i := range c.Nodes {
		c.Nodes[i].Vitals.DiskUsage = 0.9
	}
	got := map[string]string{}
	for _, f := range Evaluate(c) {
		got[f.Name] = strings.Join(f.Nodes, " ")
	}
	if got["shards_unavailable"] != "b" || got["disk"] != "a c" {
		t.Errorf("the nodes of each finding: %v", got)
	}
}

func TestJournalRecordsChangesOfReplicas(t *testing.T) {
	type set = topology.MemberSet
	full := func(n topology.MemberNumber) topology.Assignment {
		return topology.Assignment{Primary: 1, InSync: set{1, n}, Wanted: set{n}}
	}
	missing := topology.Assignment{Primary: 1, InSync: set{1}, Wanted: set{2}}
	nodes := []topology.Member{{Number: 1, Name: "a"}, {Number: 2, Name: "b"}, {Number: 3, Name: "c"}}
	var j Journal
	for i, shards := range [][]topology.Assignment{
		{full(3), full(3)}, {missing, full(3)}, {full(2), missing}, {full(2), full(2)}, {full(3), full(2)},
		{full(3), full(3)},
	} {
		topo := &topology.Topology{Epoch: uint64(i), ReplicationFactor: 2, Members: nodes, Assignments: shards}
		j.Observe(topo, int64(1000*i))
	}
	var got []string
	for _, e := range j.All() {
		got = append(got, e.Message)
	}
	const want = "2 replicas moved to c; Repair of 2 shards finished after 2 s; Repair started: copying " +
		"under-replicated shards to new replicas"
	if s := strings.Join(got, "; "); s != want {
		t.Errorf("got  %s\nwant %s", s, want)
	}
}
