package cluster

import (
	"fmt"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// clusterCommands returns CLUSTER and the related commands that cluster-mode clients send. Any node can execute any
// command, so routing by slot only saves a client the hop through another node.
func (h *handlers) clusterCommands() []session.Command {
	return requireClusterMode([]session.Command{
		{Spec: &askingSpec, Run: clusterOK},
		{Spec: &readonlySpec, Run: readOnlyHandler(true)},
		{Spec: &readwriteSpec, Run: readOnlyHandler(false)},
		{Spec: &clusterSpec},
		{Spec: &clusterAddslotsSpec, Run: handler.RejectWith(errSlotsFixed)},
		{Spec: &clusterAddslotsrangeSpec, Run: handler.RejectWith(errSlotsFixed)},
		{Spec: &clusterBumpepochSpec, Run: handler.RejectWith(errEpochs)},
		{Spec: &clusterCountFailureReportsSpec, Run: afterLoading(h.clusterFailureReports)},
		{Spec: &clusterCountkeysinslotSpec, Run: programHandler(countKeysName)},
		{Spec: &clusterDelslotsSpec, Run: handler.RejectWith(errSlotsFixed)},
		{Spec: &clusterDelslotsrangeSpec, Run: handler.RejectWith(errSlotsFixed)},
		{Spec: &clusterFailoverSpec, Run: handler.RejectWith(errNoFailover)},
		{Spec: &clusterFlushslotsSpec, Run: handler.RejectWith(errSlotsFixed)},
		{Spec: &clusterForgetSpec, Run: h.clusterForget},
		{Spec: &clusterGetkeysinslotSpec, Run: programHandler(getKeysName)},
		{Spec: &clusterHelpSpec, Run: clusterHelp},
		{Spec: &clusterInfoSpec, Run: afterLoading(h.clusterInfo)},
		{Spec: &clusterKeyslotSpec, Run: clusterKeyslot},
		{Spec: &clusterLinksSpec, Run: afterLoading(h.clusterLinks)},
		{Spec: &clusterMeetSpec, Run: clusterMeet},
		{Spec: &clusterMigrationSpec, Run: handler.RejectWith(errSlotMigration)},
		{Spec: &clusterMyidSpec, Run: afterLoading(h.clusterMyid)},
		{Spec: &clusterMyshardidSpec, Run: afterLoading(h.clusterMyid)},
		{Spec: &clusterNodesSpec, Run: afterLoading(h.clusterNodes)},
		{Spec: &clusterReplicasSpec, Run: afterLoading(h.clusterReplicas)},
		{Spec: &clusterReplicateSpec, Run: handler.RejectWith(errNoReplication)},
		{Spec: &clusterResetSpec, Run: handler.RejectWith(errNoReset)},
		{Spec: &clusterSaveconfigSpec, Run: clusterOK},
		{Spec: &clusterSetConfigEpochSpec, Run: handler.RejectWith(errEpochs)},
		{Spec: &clusterSetslotSpec, Run: handler.RejectWith(errSlotsFixed)},
		{Spec: &clusterShardsSpec, Run: afterLoading(h.clusterShards)},
		{Spec: &clusterSlavesSpec, Run: afterLoading(h.clusterReplicas)},
		{Spec: &clusterSlotStatsSpec, Run: afterLoading(programHandler(slotStatsName))},
		{Spec: &clusterSlotsSpec, Run: afterLoading(h.clusterSlots)},
		{Spec: &clusterSyncslotsSpec, Run: handler.RejectWith(errSyncSlots)},
		{Spec: &clusterscanSpec, Run: clusterscan},
		{Spec: &trimslotsSpec, Run: handler.RejectWith(errTrimSlots)},
	})
}

const errNoCluster reply.Error = "ERR This instance has cluster support disabled"

// requireClusterMode wraps each handler so that it works only on a cluster-mode port. On any other port, the command
// fails as it would on a standalone Redis server.
func requireClusterMode(commands []session.Command) []session.Command {
	for i := range commands {
		run := commands[i].Run
		if run == nil { // a container command has no handler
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

// afterLoading wraps a handler that describes the cluster. Redis runs such a command while it is loading, but a loading
// Troupe node does not know its cluster yet, and a client would mistake the reply for a cluster without slots.
func afterLoading(run session.LocalHandler) session.LocalHandler {
	return func(s *session.Session, r *session.LocalCall) {
		if reason := s.Server.Loading.Err(); reason != "" {
			r.Out.Error(reason)
			return
		}
		run(s, r)
	}
}

// Programs lists the commands that read shards, which may be on any node.
var Programs = []saga.Command{
	{Spec: &countKeysSpec, Run: countKeysInSlot},
	{Spec: &getKeysSpec, Run: getKeysInSlot},
	{Spec: &findMatchSpec, Run: findMatch, Dynamic: true},
	{Spec: &scanSlotsSpec, Run: scanSlots},
	{Spec: &slotStatsSpec, Run: slotStats},
}

const (
	errInvalidSlot      reply.Error = "ERR Invalid slot"
	errInvalidSlotCount reply.Error = "ERR Invalid slot or number of keys"
	errForgetSelf       reply.Error = "ERR I tried hard but I can't forget myself..."
)

func errUnknownNode(arg []byte) reply.Error {
	return reply.Error("ERR Unknown node " + handler.OneLine(arg))
}

var clusterHelpLines = []string{
	"COUNT-FAILURE-REPORTS <node-id>",
	"    Returns 1 if the node is marked as down, and 0 otherwise.",
	"COUNTKEYSINSLOT <slot>",
	"    Returns the number of keys in a slot, on whichever node serves it.",
	"FORGET <node-id>",
	"    Removes a node that is down and discards any data that only it held.",
	"GETKEYSINSLOT <slot> <count>",
	"    Lists keys in a slot, on whichever node serves it.",
	"INFO",
	"    Returns the cluster state and statistics.",
	"KEYSLOT <key>",
	"    Returns the slot of a key.",
	"LINKS",
	"    Lists the connections between this node and its peers.",
	"MYID",
	"    Returns the ID of this node.",
	"MYSHARDID",
	"    Returns the ID of this node too, because CLUSTER SHARDS shows each node as one shard.",
	"NODES",
	"    Lists all nodes and their slots, one node per line:",
	"    <id> <ip:port> <flags> <master> <pings> <pongs> <epoch> <link> <slot> ...",
	"REPLICAS <node-id>",
	"    Lists the in-sync replicas of a node. Each is also the master of its own slots.",
	"SHARDS",
	"    Lists the nodes and their slot ranges.",
	"SLOT-STATS (SLOTSRANGE <first> <last> | ORDERBY KEY-COUNT [LIMIT <count>] [ASC|DESC])",
	"    Returns the number of keys in each of this node's slots.",
	"SLOTS",
	"    Lists the slot ranges and the node that serves each.",
	"ADDSLOTS, BUMPEPOCH, DELSLOTS, FAILOVER, MEET, MIGRATION, REPLICATE, RESET, SETSLOT, ...",
	"    Not supported: nodes join and shards move automatically. See TROUPE HELP and",
	"    `troupe cluster --help`.",
}

func clusterHelp(_ *session.Session, r *session.LocalCall) { handler.WriteHelp(r, clusterHelpLines) }

// clusterOK handles the commands that are no-ops in Troupe. Any node can read and write any key at any time, and the
// catalog is persisted on every change.
func clusterOK(_ *session.Session, r *session.LocalCall) { r.Out.OK() }

// clusterKeyslot replies with the slot that holds the key, which is not the one that clients compute if a key pattern
// applies.
func clusterKeyslot(s *session.Session, r *session.LocalCall) {
	r.Out.Int(int64(slot.In(s.Server.Topology.Load().Slots, r.Args[2])))
}

// clusterMyid implements CLUSTER MYID and MYSHARDID. In Redis's sense of the word, each node is a shard of its own.
func (h *handlers) clusterMyid(s *session.Session, r *session.LocalCall) {
	r.Out.BulkString(h.newClusterView(s).self.ID)
}

// clusterReplicas implements CLUSTER REPLICAS and CLUSTER SLAVES. These are the only subcommands that list replicas.
// CLUSTER NODES, SLOTS and SHARDS omit them, because clients assume that a node is either a master or a replica,
// whereas a Troupe node is both.
func (h *handlers) clusterReplicas(s *session.Session, r *session.LocalCall) {
	v := h.newClusterView(s)
	m := v.byID(r.Args[2])
	if m == nil {
		r.Out.Error(errUnknownNode(r.Args[2]))
		return
	}
	inSync := v.topo.InSyncReplicas(m.Number)
	r.Out.Array(len(inSync))
	for _, replica := range inSync {
		r.Out.BulkString(fmt.Sprintf("%s %s:%d@%d slave %s 0 0 %d connected", replica.ID, advertisedIP(s, replica),
			advertisedPort(s, replica), replica.GossipPort, m.ID, v.epoch(m.Number)))
	}
}

// clusterFailureReports implements CLUSTER COUNT-FAILURE-REPORTS. It reports the node's state in the catalog, which is
// the only authority on failures.
func (h *handlers) clusterFailureReports(s *session.Session, r *session.LocalCall) {
	v := h.newClusterView(s)
	switch m := v.byID(r.Args[2]); {
	case m == nil:
		r.Out.Error(errUnknownNode(r.Args[2]))
	case m.State == topology.Down:
		r.Out.Int(1)
	default:
		r.Out.Int(0)
	}
}

func (h *handlers) clusterForget(s *session.Session, r *session.LocalCall) {
	v := h.newClusterView(s)
	switch m := v.byID(r.Args[2]); {
	case m == nil:
		r.Out.Error(errUnknownNode(r.Args[2]))
	case m.Number == v.topo.Self:
		r.Out.Error(errForgetSelf)
	default:
		removeNode(s, r, m, false)
	}
}

// readOnlyHandler returns the handler for READONLY if on is true, and for READWRITE otherwise.
func readOnlyHandler(on bool) func(*session.Session, *session.LocalCall) {
	return func(s *session.Session, r *session.LocalCall) {
		s.ReadOnly = on
		r.Out.OK()
	}
}
