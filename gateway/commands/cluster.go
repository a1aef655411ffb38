package commands

import (
	"fmt"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/types/generic"
)

// clusterCommands are CLUSTER and what slot-aware clients say beside it. Any node
// carries out any command, so there is never a MOVED: such clients only save
// themselves the way through another node.
var clusterCommands = requireClusterMode([]session.Command{
	{Spec: &askingSpec, Run: clusterOK},
	{Spec: &readonlySpec, Run: readOnlyHandler(true)},
	{Spec: &readwriteSpec, Run: readOnlyHandler(false)},
	{Spec: &clusterSpec},
	{Spec: &clusterAddslotsSpec, Run: rejectWith(errSlotsFixed)},
	{Spec: &clusterAddslotsrangeSpec, Run: rejectWith(errSlotsFixed)},
	{Spec: &clusterBumpepochSpec, Run: rejectWith(errEpochs)},
	{Spec: &clusterCountFailureReportsSpec, Run: clusterFailureReports},
	{Spec: &clusterCountkeysinslotSpec, Run: programHandler(countKeysName)},
	{Spec: &clusterDelslotsSpec, Run: rejectWith(errSlotsFixed)},
	{Spec: &clusterDelslotsrangeSpec, Run: rejectWith(errSlotsFixed)},
	{Spec: &clusterFailoverSpec, Run: rejectWith(errNoFailover)},
	{Spec: &clusterFlushslotsSpec, Run: rejectWith(errSlotsFixed)},
	{Spec: &clusterForgetSpec, Run: clusterForget},
	{Spec: &clusterGetkeysinslotSpec, Run: programHandler(getKeysName)},
	{Spec: &clusterHelpSpec, Run: clusterHelp},
	{Spec: &clusterInfoSpec, Run: clusterInfo},
	{Spec: &clusterKeyslotSpec, Run: clusterKeyslot},
	{Spec: &clusterLinksSpec, Run: clusterLinks},
	{Spec: &clusterMeetSpec, Run: clusterMeet},
	{Spec: &clusterMyidSpec, Run: clusterMyid},
	{Spec: &clusterNodesSpec, Run: clusterNodes},
	{Spec: &clusterReplicasSpec, Run: clusterReplicas},
	{Spec: &clusterReplicateSpec, Run: rejectWith(errNoReplication)},
	{Spec: &clusterResetSpec, Run: rejectWith(errNoReset)},
	{Spec: &clusterSaveconfigSpec, Run: clusterOK},
	{Spec: &clusterSetConfigEpochSpec, Run: rejectWith(errEpochs)},
	{Spec: &clusterSetslotSpec, Run: rejectWith(errSlotsFixed)},
	{Spec: &clusterShardsSpec, Run: clusterShards},
	{Spec: &clusterSlavesSpec, Run: clusterReplicas},
	{Spec: &clusterSlotsSpec, Run: clusterSlots},
})

const errNoCluster reply.Error = "ERR This instance has cluster support disabled"

// atClusterPorts makes plain ports refuse commands as a redis-server does that is in no
// cluster.
func requireClusterMode(commands []session.Command) []session.Command {
	for i := range commands {
		run := commands[i].Run
		if run == nil { // a container
			continue
		}
		commands[i].Run = func(s *session.Session, r *session.LocalCall) {
			if !s.Port.ClusterMode {
				r.Out.Error(errNoCluster)
				return
			}
			run(s, r)
		}
	}
	return commands
}

// clusterPrograms are what looks into shards, wherever they are.
var clusterPrograms = []saga.Command{
	{Spec: &countKeysSpec, Run: countKeysInSlot},
	{Spec: &getKeysSpec, Run: getKeysInSlot},
}

const (
	countKeysName = "~countkeysinslot"
	getKeysName   = "~getkeysinslot"
)

// ~countkeysinslot <slot> and ~getkeysinslot <slot> <count> are what CLUSTER says.
var (
	countKeysSpec = command.Spec{
		Name: countKeysName, Number: 267, Group: command.GroupCluster, Arity: 2, Flags: command.Internal, Route: command.RouteBroadcast,
	}
	getKeysSpec = command.Spec{
		Name: getKeysName, Number: 280, Group: command.GroupCluster, Arity: 3, Flags: command.Internal, Route: command.RouteBroadcast,
	}
)

func programHandler(program string) session.LocalHandler {
	return func(s *session.Session, r *session.LocalCall) { runProgram(s, r, program) }
}

const (
	errInvalidSlot      reply.Error = "ERR Invalid slot"
	errInvalidSlotCount reply.Error = "ERR Invalid slot or number of keys"
	errForgetSelf       reply.Error = "ERR I tried hard but I can't forget myself..."
)

func errUnknownNode(arg []byte) reply.Error { return reply.Error("ERR Unknown node " + oneLine(arg)) }

var clusterHelpLines = []string{
	"COUNT-FAILURE-REPORTS <node-id>",
	"    1 if the node is held to be down, else 0.",
	"COUNTKEYSINSLOT <slot>",
	"    How many keys a slot has, whichever node has the slot.",
	"FORGET <node-id>",
	"    Removes a node that is down. Data that only it had is given up.",
	"GETKEYSINSLOT <slot> <count>",
	"    Names of keys of a slot, whichever node has the slot.",
	"INFO",
	"    The state of the cluster in figures.",
	"KEYSLOT <key>",
	"    The slot of a key.",
	"LINKS",
	"    The connections between this node and the others.",
	"MYID",
	"    The identity of this node.",
	"NODES",
	"    All nodes and their slots, one line each:",
	"    <id> <ip:port> <flags> <master> <pings> <pongs> <epoch> <link> <slot> ...",
	"REPLICAS <node-id>",
	"    The nodes that have a copy of all that a node has. They are masters, too.",
	"SHARDS",
	"    The nodes, each with its ranges of slots.",
	"SLOTS",
	"    The ranges of slots, each with its node.",
	"ADDSLOTS, BUMPEPOCH, DELSLOTS, FAILOVER, MEET, REPLICATE, RESET, SETSLOT, ...",
	"    Refused: nodes join and shards move by themselves. See TROUPE HELP and",
	"    `troupe cluster --help`.",
}

func clusterHelp(_ *session.Session, r *session.LocalCall) { writeHelp(r, clusterHelpLines) }

// clusterOK answers what needs nothing done: any node may read and write any key
// at any time, and the catalog is saved with each change.
func clusterOK(_ *session.Session, r *session.LocalCall) { r.Out.OK() }

func clusterKeyslot(_ *session.Session, r *session.LocalCall) { r.Out.Int(int64(slot.Of(r.Args[2]))) }

func clusterMyid(s *session.Session, r *session.LocalCall) {
	r.Out.BulkString(newClusterView(s).me.ID)
}

// clusterReplicas is REPLICAS and SLAVES. NODES, SLOTS and SHARDS name no replicas: clients take a node for a master or for
// a replica, and these are both.
func clusterReplicas(s *session.Session, r *session.LocalCall) {
	v := newClusterView(s)
	m := v.byID(r.Args[2])
	if m == nil {
		r.Out.Error(errUnknownNode(r.Args[2]))
		return
	}
	inSync := v.topo.InSyncReplicas(m.Number)
	r.Out.Array(len(inSync))
	for _, c := range inSync {
		_, lastSeen := v.linkState(c)
		r.Out.BulkString(fmt.Sprintf("%s %s:%d@%d slave %s 0 %d %d connected", c.ID, advertisedIP(s, c), advertisedPort(s, c), c.GossipPort, m.ID, lastSeen, v.epoch(m.Number)))
	}
}

// clusterFailureReports shows the catalog's verdict, the only one that counts.
func clusterFailureReports(s *session.Session, r *session.LocalCall) {
	v := newClusterView(s)
	switch m := v.byID(r.Args[2]); {
	case m == nil:
		r.Out.Error(errUnknownNode(r.Args[2]))
	case m.State == topology.Down:
		r.Out.Int(1)
	default:
		r.Out.Int(0)
	}
}

func clusterForget(s *session.Session, r *session.LocalCall) {
	v := newClusterView(s)
	switch m := v.byID(r.Args[2]); {
	case m == nil:
		r.Out.Error(errUnknownNode(r.Args[2]))
	case m.Number == v.topo.Self:
		r.Out.Error(errForgetSelf)
	default:
		removeNode(s, r, m, false)
	}
}

// countKeysInSlot asks the slot's shard, as all programs over shards do: what
// sagas have not committed does not count.
func countKeysInSlot(t *saga.Tx) {
	keySlot, ok := num.ParseInt(t.Args[1])
	switch {
	case !ok:
		t.Out.Error(reply.ErrNotInteger)
	case keySlot < 0 || keySlot >= slot.Count:
		t.Out.Error(errInvalidSlot)
	default:
		t.DoAndReply(slotStep(t, generic.SlotLenName, uint16(keySlot), nil, t.Args[1]))
	}
}

func getKeysInSlot(t *saga.Tx) {
	keySlot, okSlot := num.ParseInt(t.Args[1])
	count, okCount := num.ParseInt(t.Args[2])
	switch {
	case !okSlot || !okCount:
		t.Out.Error(reply.ErrNotInteger)
	case keySlot < 0 || keySlot >= slot.Count || count < 0:
		t.Out.Error(errInvalidSlotCount)
	default:
		t.DoAndReply(slotStep(t, generic.SlotKeysName, uint16(keySlot), nil, t.Args[1], t.Args[2]))
	}
}

func slotStep(t *saga.Tx, name string, keySlot uint16, args ...[]byte) []saga.Step {
	steps := t.Steps(1)
	steps[0] = saga.Step{Cmd: t.Find(name), Args: args, Shard: t.Env().Slots.Shard(keySlot)}
	return steps
}

// readOnly returns the handler of READONLY, or of READWRITE.
func readOnlyHandler(on bool) func(*session.Session, *session.LocalCall) {
	return func(s *session.Session, r *session.LocalCall) {
		s.ReadOnly = on
		r.Out.OK()
	}
}
