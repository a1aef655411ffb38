package health

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// withoutShards gives a node's shards to the third node, and puts the node into the given state.
func withoutShards(st *control.ClusterStatus, number topology.MemberNumber, state topology.State) {
	n := st.Node(number)
	st.Nodes[2].Shards += n.Shards
	n.State, n.Shards = state.String(), 0
	for i := range st.Shards {
		if st.Shards[i].Primary == number {
			st.Shards[i].Primary = 3
		}
	}
}

// replicateEverywhere raises the replication factor of a three-node cluster to 3.
func replicateEverywhere(st *control.ClusterStatus) {
	st.ReplicationFactor = 3
	for _, n := range st.Nodes {
		setReplicas(st, n.Number, replicas{InSync: members{n.Number%3 + 1, (n.Number+1)%3 + 1}})
	}
}

// addWitnesses adds a witness in each of the zones.
func addWitnesses(st *control.ClusterStatus, zones ...string) {
	for _, zone := range zones {
		st.Nodes = append(st.Nodes, control.NodeStatus{Number: topology.MemberNumber(len(st.Nodes) + 1), Zone: zone,
			State: "up", NodeData: control.NodeData{Witness: true}})
	}
}

// oversizedReplica chooses the third node as a replica of the first, whose shards do not fit there.
func oversizedReplica(c *Cluster) {
	c.Status.Shards[0].Syncing, c.Nodes[0].Shards[0].Bytes = []topology.MemberNumber{3}, 66
	c.Nodes[2].Vitals.Memory.MaxMemory = 100
	c.Nodes[2].History = stats.Series{Step: 1, Samples: []stats.Sample{{Values: stats.Values{stats.Memory: 40}}}}
}

// Each case starts from a healthy cluster, and lists what the operator must and must not be told.
func TestAdviceFitsTheSituation(t *testing.T) {
	const reassurance = "No action is needed"
	for name, tc := range map[string]struct {
		change func(*Cluster, *control.ClusterStatus)
		want   []string
		avoid  string
	}{
		"all but one node drained": {func(_ *Cluster, st *control.ClusterStatus) {
			withoutShards(st, 1, topology.Leaving)
			withoutShards(st, 2, topology.Leaving)
			st.Voters = []topology.MemberNumber{3}
			setReplicas(st, 3, replicas{})
		}, []string{"warn: The replication factor is 2, but only 1 node", "a and b are leaving"}, "healthy"},
		"drained node holds a needed replica": {func(_ *Cluster, st *control.ClusterStatus) {
			withoutShards(st, 1, topology.Leaving)
			st.Shards[2].Syncing, st.Voters = members{2}, members{3}
		}, []string{"Do not stop a yet"}, "safe to stop"},
		"replication factor above the node count": {func(_ *Cluster, st *control.ClusterStatus) {
			st.ReplicationFactor = 5
		}, []string{"only 3 nodes can hold data", "Add 2 nodes", "replication-factor 3"}, "healthy"},
		"single node": {func(_ *Cluster, st *control.ClusterStatus) {
			withoutShards(st, 1, topology.Down)
			withoutShards(st, 2, topology.Down)
			st.Nodes, st.Voters = st.Nodes[2:], []topology.MemberNumber{3}
			st.Shards = st.Shards[2:3]
			st.Shards[0].InSync = nil
		}, []string{"ok: The cluster is healthy."}, "warn"},
		"two nodes": {func(_ *Cluster, st *control.ClusterStatus) {
			withoutShards(st, 1, topology.Down)
			st.Nodes, st.Voters = st.Nodes[1:], []topology.MemberNumber{3}
		}, []string{"but losing c would lose quorum", "Add a third node"}, reassurance},
		"most voters in one zone": {func(_ *Cluster, st *control.ClusterStatus) {
			st.Nodes[0].Zone, st.Nodes[1].Zone, st.Nodes[2].Zone = "x", "x", "y"
		}, []string{"but losing zone x would lose quorum"}, reassurance},
		"three voters because of the zones": {func(_ *Cluster, st *control.ClusterStatus) {
			st.Nodes[0].Zone, st.Nodes[1].Zone, st.Nodes[2].Zone = "x", "y", "z"
			addWitnesses(st, "y", "y")
		}, []string{"but losing two of its three voters would lose quorum", "zone y would otherwise have a majority",
			"add a node or a witness outside zone y"}, reassurance},
		"three voters until more are promoted": {func(_ *Cluster, st *control.ClusterStatus) {
			st.Nodes[0].Zone, st.Nodes[1].Zone, st.Nodes[2].Zone = "x", "y", "z"
			addWitnesses(st, "y", "z")
		}, []string{"Any one node can fail"}, "zone"},
		"all nodes in one zone": {func(_ *Cluster, st *control.ClusterStatus) {
			st.Nodes[0].Zone, st.Nodes[1].Zone, st.Nodes[2].Zone = "x", "x", "x"
		}, []string{reassurance}, "zone"},
		"a node has not reported": {func(c *Cluster, _ *control.ClusterStatus) {
			c.Nodes = c.Nodes[:2]
		}, []string{"checks are incomplete", "from c."}, "healthy"},
		"a zone is down": {func(_ *Cluster, st *control.ClusterStatus) {
			withoutShards(st, 1, topology.Down)
			withoutShards(st, 2, topology.Down)
			st.Nodes[0].Zone, st.Nodes[1].Zone = "x", "x"
			setReplicas(st, 3, replicas{})
		}, []string{"a and b are down. No node in zone x is up.", "\nRemove a: `", "\nRemove b: `",
			"No other node is up to hold a replica"}, "maxmemory"},
		"a node is down and replicas are missing": {func(_ *Cluster, st *control.ClusterStatus) {
			withoutShards(st, 1, topology.Down)
			setReplicas(st, 3, replicas{})
		}, []string{"a is down. All data is available. 8 shards are under-replicated."}, reassurance},
		"two graceful shutdowns in different zones": {func(_ *Cluster, st *control.ClusterStatus) {
			withoutShards(st, 1, topology.Down)
			withoutShards(st, 2, topology.Down)
			st.Nodes[0].Zone, st.Nodes[1].Zone, st.Nodes[2].Zone, st.Nodes[1].Restarting = "x", "y", "x", true
		}, []string{"a is down. All data", "Restart a.", "so that b could shut down"}, "cluster remove"},
		"a quorum is reachable, but has no leader yet": {func(_ *Cluster, st *control.ClusterStatus) {
			withoutShards(st, 1, topology.Down)
			st.Quorum, st.Missing = false, &control.MissingStatus{Electing: true}
		}, []string{"a leader election is in progress"}, "Recover"},
		"a node has stopped because of its disk": {func(_ *Cluster, st *control.ClusterStatus) {
			withoutShards(st, 1, topology.Down)
			st.Nodes[0].BadDisk = true
		}, []string{"a has given up its shards, because its disk is full, failing or hung."}, "stopped responding"},
		"the only node for a replica is waiting for its disk": {func(_ *Cluster, st *control.ClusterStatus) {
			withoutShards(st, 1, topology.Down)
			withoutShards(st, 2, topology.Leaving)
			st.Nodes[0].BadDisk = true
			setReplicas(st, 3, replicas{})
		}, []string{"hold a replica. Free up space on the disk of a"}, "Restart a"},
		"a new node has no data": {func(_ *Cluster, st *control.ClusterStatus) {
			withoutShards(st, 1, topology.Up)
			setReplicas(st, 3, replicas{InSync: members{2}})
		}, []string{"1 node is still empty"}, "warn"},
		"time since the last heartbeat, after a failover": {func(c *Cluster, st *control.ClusterStatus) {
			withoutShards(st, 1, topology.Down)
			st.Nodes[0].Since = c.Now
			st.Failovers = []control.FailoverStatus{{From: 1, At: c.Now, UnresponsiveMillis: 3000}}
		}, []string{"a stopped responding 3 s ago"}, " 0 s"},
		"last heartbeat is unknown": {func(c *Cluster, st *control.ClusterStatus) {
			withoutShards(st, 1, topology.Down)
			st.Nodes[0].Since = c.Now
		}, []string{"a stopped responding."}, " 0 s"},
		"factor 3 with three voters": {func(_ *Cluster, st *control.ClusterStatus) {
			replicateEverywhere(st)
		}, []string{"replication factor of 3", "could lose quorum"}, "Any two"},
		"factor 3 with five voters": {func(_ *Cluster, st *control.ClusterStatus) {
			replicateEverywhere(st)
			st.Voters = append(st.Voters, 4, 5)
			for _, number := range st.Voters[3:] {
				st.Nodes = append(st.Nodes,
					control.NodeStatus{Number: number, State: "up", NodeData: control.NodeData{Witness: true}})
			}
		}, []string{"Any two nodes can fail"}, "Any one"},
		"no administrator": {func(c *Cluster, _ *control.ClusterStatus) {
			c.Nodes[0].Vitals.Access = &stats.Access{NoAdministrator: true}
		}, []string{"--reset-access"}, reassurance},
		"primary on a full disk": {func(c *Cluster, _ *control.ClusterStatus) {
			c.Nodes[1].Vitals.DiskFull = true
		}, []string{"Drain b: `troupe cluster drain b`"}, reassurance},
		"primary whose log cannot commit": {func(c *Cluster, _ *control.ClusterStatus) {
			c.Nodes[1].Vitals.DiskFull, c.Nodes[1].Vitals.LogStalled = true, true
		}, []string{"b is refusing writes", "Free up space"}, "cluster drain"},
		"missing replica does not fit": {func(c *Cluster, st *control.ClusterStatus) {
			setReplicas(st, 1, replicas{})
			oversizedReplica(c)
		}, []string{"do not fit within maxmemory on c"}, "is automatic"},
		"replacement replica does not fit": {func(c *Cluster, _ *control.ClusterStatus) {
			oversizedReplica(c)
		}, []string{"warn: A replacement replica may not fit on c."}, "under-replicated"},
		"large replica is being sent": {func(c *Cluster, _ *control.ClusterStatus) {
			oversizedReplica(c)
			c.Nodes[0].Jobs = []stats.Job{{Name: "Full sync"}}
		}, []string{"still syncing"}, "fit"},
		"replica on a node that has just failed": {func(c *Cluster, st *control.ClusterStatus) {
			c.Nodes = c.Nodes[:2]
			setReplicas(st, 2, replicas{})
			c.Nodes[0].Vitals.Memory.MaxMemory = 1 << 30
		}, []string{"served by b", "no recent report from c"}, "maxmemory"},
		"replica on a full disk": {func(c *Cluster, st *control.ClusterStatus) {
			c.Nodes[2].Vitals.DiskFull = true
			setReplicas(st, 2, replicas{})
		}, []string{"Free up disk space on c"}, "maxmemory"},
		"no node has room for a replica": {func(_ *Cluster, st *control.ClusterStatus) {
			setReplicas(st, 2, replicas{NoRoom: true})
		}, []string{"No node has room for the missing replicas of 4 shards", "raise maxmemory"}, "is automatic"},
		"primary is down and has no replica": {func(_ *Cluster, st *control.ClusterStatus) {
			failSecondNode(st)
			st.Nodes[1].State, st.Nodes[1].OnDisk = topology.Down.String(), true
			setReplicas(st, 2, replicas{})
		}, []string{"without a time limit. Restart b ", "removing it empties its 4 shards", "Remove b and lose all"},
			reassurance},
		"one node is not persistent": {func(_ *Cluster, st *control.ClusterStatus) {
			st.Nodes[0].OnDisk, st.Nodes[2].OnDisk = true, true
		}, []string{"warn: b is not persistent"}, reassurance},
		"only a witness has a disk": {func(_ *Cluster, st *control.ClusterStatus) {
			st.Nodes = append(st.Nodes,
				control.NodeStatus{Number: 4, State: "up", NodeData: control.NodeData{Witness: true, OnDisk: true}})
		}, []string{reassurance}, "persistent"},
		"a node that is not persistent has a replica on disk": {func(c *Cluster, st *control.ClusterStatus) {
			failSecondNode(st)
			st.Nodes[1].State = topology.Down.String()
			setReplicas(st, 2, replicas{Restored: members{3}})
			st.Nodes[0].OnDisk, st.Nodes[2].OnDisk = true, true
			st.Nodes[2].Since, c.Nodes[0].Vitals.ReplaceAfter = c.Now-18_000, 60
		}, []string{"restarted on c", "take over in about 42", "No data is lost", "`troupe cluster remove b`"},
			"limit"},
		"a node that is not persistent has a replica on a stopped node": {func(_ *Cluster, st *control.ClusterStatus) {
			failSecondNode(st)
			st.Nodes[1].State = topology.Down.String()
			setReplicas(st, 2, replicas{Down: members{3}})
		}, []string{"First restart c"}, "cluster remove"},
		"a persistent node has a replica on a stopped node": {func(_ *Cluster, st *control.ClusterStatus) {
			failSecondNode(st)
			st.Nodes[1].State, st.Nodes[1].OnDisk = topology.Down.String(), true
			setReplicas(st, 2, replicas{Down: members{3}})
		}, []string{"Restart b", "First restart c"}, "cluster remove"},
		"a stopped node has the last replica of another": {func(_ *Cluster, st *control.ClusterStatus) {
			failSecondNode(st)
			for _, n := range []*control.NodeStatus{&st.Nodes[1], &st.Nodes[2]} {
				n.State, n.OnDisk = topology.Down.String(), true
			}
			setReplicas(st, 2, replicas{Down: members{3}})
			setReplicas(st, 3, replicas{Restored: members{1}})
		}, []string{"Only if the disk of c is lost", "its replica of b"}, "No data is lost"},
		"the quorum lacks a node that is not persistent": {func(_ *Cluster, st *control.ClusterStatus) {
			st.Quorum, st.Nodes[1].State, st.Nodes[2].State = false, control.Unreachable, control.Unreachable
			st.Nodes[0].OnDisk, st.Nodes[2].OnDisk = true, true
		}, []string{"Start them", "cannot vote after a restart"}, reassurance},
		"a primary waits for its replica": {func(c *Cluster, st *control.ClusterStatus) {
			failSecondNode(st)
			st.Nodes[1].State = topology.Down.String()
			setReplicas(st, 2, replicas{})
			st.Waiting = []control.WaitStatus{{Node: "b", Shards: 1, Since: c.Now - 600_000, Advice: "Start c."}}
		}, []string{"critical: b is waiting to join the cluster. Start c. It has waited 10 min.", "b has restarted"},
			"cluster remove"},
		"the only other node is not persistent and has shards": {func(_ *Cluster, st *control.ClusterStatus) {
			withoutShards(st, 1, topology.Leaving)
			failSecondNode(st)
			st.Nodes[0].State = topology.Down.String()
			setReplicas(st, 3, replicas{})
		}, []string{"Restart a, or add a node"}, "Restart a and b"},
		"shards restarted empty": {func(_ *Cluster, st *control.ClusterStatus) {
			st.Losses = []control.LossStatus{{ID: 1, At: 7, Shards: 3}}
			for _, i := range []int{1, 2, 11} {
				st.Shards[i].LostAt, st.Shards[i].FirstSlot, st.Shards[i].LastSlot = 7, 10*i, 10*i+9
			}
			st.Shards[5].LostAt = 3 // already acknowledged
		}, []string{"Affected shards: 1-2, 11 (slots 10-29, 110-119).",
			"`troupe restore URL --at 1970-01-01T00:00:00.007Z --slots 10-29,110-119`"}, reassurance},
		"the survivors of a recovery may be stale": {func(_ *Cluster, st *control.ClusterStatus) {
			st.Losses, st.Shards[1].LostAt = []control.LossStatus{{ID: 1, At: 7, Shards: 1},
				{ID: 2, At: 7, Shards: len(st.Shards), Kind: topology.LossStaleRecovery.String()}}, 7
		}, []string{"may be stale", "`troupe restore URL --at 1970-01-01T00:00:00.007Z --merge`"}, "--slots"},
		"another survivor has a newer catalog": {func(_ *Cluster, st *control.ClusterStatus) {
			st.Quorum, st.Missing = false, &control.MissingStatus{Nodes: []string{"c"},
				Newest: &control.Survivor{Name: "b", Host: "b.test", ClientPort: 7}}
		}, []string{"`troupe cluster recover --host b.test --port 7`"}, "Recover without them:"},
		"only another node has the catalog": {func(_ *Cluster, st *control.ClusterStatus) {
			st.Self = st.Nodes[0].Number
			st.Quorum, st.Missing = false, &control.MissingStatus{WithoutCatalog: []string{st.Nodes[0].Name},
				Newest: &control.Survivor{Name: "b", Host: "b.test", ClientPort: 7}}
		}, []string{"catalog/ is missing", "`troupe cluster recover --host b.test --port 7`"}, "Recover without"},
		"a join is held": {func(c *Cluster, st *control.ClusterStatus) {
			st.Quorum, st.Waiting = false, []control.WaitStatus{
				{Node: "a", Since: c.Now - 12_000, Until: c.Now + 48_000, Advice: "Start b."},
			}
		}, []string{"critical: a is waiting to join the cluster. Start b. It has waited 12 s, with 48 s left."},
			"quorum"},
		"a recovery would be refused": {func(_ *Cluster, st *control.ClusterStatus) {
			st.Quorum, st.Missing = false, &control.MissingStatus{Nodes: []string{"c"}, Refusal: "no data node"}
		}, []string{"not possible: no data node."}, "Recover without"},
		"lost shards are not all known": {func(_ *Cluster, st *control.ClusterStatus) {
			st.Losses, st.Shards[1].LostAt = []control.LossStatus{{ID: 1, At: 7, Shards: 3}}, 7
		}, []string{"Data was lost.", "an unknown number of keys"}, "Affected shards"},
	} {
		c := reporting(threeNodeStatus(2))
		tc.change(c, c.Status)
		text := ""
		for _, f := range Evaluate(c) {
			text += string(f.Level) + ": " + f.Summary + " " + f.Advice() + "\n"
			linked := strings.HasSuffix(f.Advice(), "/docs/operating/monitoring.md#"+f.Name)
			if linked == (f.Level == OK || f.Level == Unused) {
				t.Errorf("%s: a finding of level %s has the runbook %q", name, f.Level, f.Runbook)
			}
		}
		for _, want := range tc.want {
			if !strings.Contains(text, want) {
				t.Errorf("%s: %q is missing:\n%s", name, want, text)
			}
		}
		if strings.Contains(text, tc.avoid) {
			t.Errorf("%s: %q must not appear:\n%s", name, tc.avoid, text)
		}
	}
}

func TestSwitchbackIsNotCalledARestart(t *testing.T) {
	var j Journal
	members := []topology.Member{{Number: 1, Name: "a"}, {Number: 2, Name: "b"}}
	var got []string
	for i, a := range []topology.Assignment{{Primary: 1}, {Primary: 2, PreferredPrimary: 1}, {Primary: 1}} {
		topo := &topology.Topology{Epoch: uint64(i), Members: members, Assignments: []topology.Assignment{a}}
		for _, e := range j.Observe(topo, 0) {
			got = append(got, e.Message)
		}
	}
	want := "Shard 0 moved from a to b: a node is restarting; Shard 0 moved from b to a: moving back after a restart"
	if s := strings.Join(got, "; "); s != want {
		t.Errorf("got  %s\nwant %s", s, want)
	}
}

func TestGracefulShutdownIsNotCalledADrainOrAFailure(t *testing.T) {
	before := &topology.Member{Status: topology.Status{State: topology.Up}}
	for state, want := range map[topology.State]string{
		topology.Leaving: "began a graceful shutdown", topology.Down: "stopped",
	} {
		after := &topology.Member{Status: topology.Status{State: state, Restarting: true}}
		if got := describeChange(before, after); got != want {
			t.Errorf("%v: got %q, want %q", state, got, want)
		}
		after.BadDisk = true
		if got := describeChange(before, after); !strings.Contains(got, "disk") {
			t.Errorf("%v: %q does not name the disk", state, got)
		}
	}
}
