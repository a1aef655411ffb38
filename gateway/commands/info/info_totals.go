package info

import (
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

// totalsSectionName is the name of the INFO section that sums the statistics of all nodes.
const totalsSectionName = "cluster_totals"

// wantsTotals reports whether the INFO arguments select the cluster totals.
func wantsTotals(args [][]byte) bool {
	for _, arg := range args[1:] {
		if name := strings.ToLower(string(arg)); name == "all" || name == "everything" || name == totalsSectionName {
			return true
		}
	}
	return false
}

// totals holds statistics summed over peer nodes. Element 0 counts the peers that responded, and element 1 counts those
// that did not. The remaining elements correspond to totalFields.
type totals [2 + len(totalFields)]int64

// totalFields lists the node statistics that can be meaningfully summed.
var totalFields = [...]struct {
	name string
	of   func(*Reporter) int64
}{
	{"connected_clients", func(rp *Reporter) int64 { return int64(rp.Server.Clients.Count()) }},
	{"blocked_clients", func(rp *Reporter) int64 { return rp.Server.Stats.Blocked.Load() }},
	{"used_memory", func(rp *Reporter) int64 { return rp.Memory.Used() }},
	{"used_memory_rss", func(*Reporter) int64 { return process.Sample().resident }},
	{"total_connections_received", func(rp *Reporter) int64 { return int64(rp.Server.Stats.Connections.Load()) }},
	{"total_commands_processed", func(rp *Reporter) int64 { return int64(rp.Server.Stats.Commands.Load()) }},
	{"instantaneous_ops_per_sec", func(rp *Reporter) int64 { return int64(rp.Server.Samples.Throughput().Commands) }},
	{"total_net_input_bytes", func(rp *Reporter) int64 { return int64(rp.Server.Stats.NetIn.Load()) }},
	{"total_net_output_bytes", func(rp *Reporter) int64 { return int64(rp.Server.Stats.NetOut.Load()) }},
	{"total_error_replies", func(rp *Reporter) int64 { return int64(rp.Server.Stats.Errors.Load()) }},
}

// infoForPeer replies with this node's values of totalFields, or with its shard statistics if the query carries
// shardStatsArg.
func (rp *Reporter) infoForPeer(srv *session.Server, args [][]byte, w *reply.Writer) {
	if len(args) == 1 && string(args[0]) == shardStatsArg {
		writeShardStats(srv, w)
		return
	}
	w.Array(len(totalFields))
	for i := range totalFields {
		w.Int(totalFields[i].of(rp))
	}
}

// sumTotals sums the peers' responses.
func sumTotals(replies peer.Replies) (t totals) {
	for i := range replies {
		if replies[i].Reply == nil {
			t[1]++
			continue
		}
		t[0]++
		index := 2
		reply.Elements(replies[i].Reply, func(v reply.Value) {
			t[index] += v.Int
			index++
		})
	}
	return t
}

func (t totals) encode() (out []byte) {
	for _, n := range t {
		out = append(num.AppendInt(out, n), ' ')
	}
	return out
}

func decodeTotals(arg []byte) (t totals) {
	for i, field := range strings.Fields(string(arg)) {
		t[i] = handler.ParseValidatedInt([]byte(field))
	}
	return t
}

// totalsSection adds this node's values to the peers' totals and reports the result. The key counts come from the shard
// statistics rather than from the totals.
func totalsSection(w *infoReport) {
	topo, down := w.srv.Topology.Load(), 0
	for i := range topo.Members {
		if topo.Members[i].State == topology.Down {
			down++
		}
	}
	w.fields("cluster_nodes", len(topo.Members), "cluster_nodes_down", down,
		"cluster_nodes_counted", 1+w.totals[0], "cluster_nodes_unresponsive", w.totals[1])
	for i, f := range &totalFields {
		w.field("cluster_"+f.name, w.totals[2+i]+f.of(w.node))
	}
	keys, volatile := int64(0), int64(0)
	for _, db := range w.clusterStats.DBs {
		keys, volatile = keys+db.Keys, volatile+db.Volatile
	}
	w.fields("cluster_keys", keys, "cluster_expires", volatile,
		"cluster_shards", w.srv.Shards.Len(), "cluster_shards_down", w.shardsDown)
}
