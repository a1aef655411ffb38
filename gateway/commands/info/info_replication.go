package info

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/redisync/downstream"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// noReplID is the replication ID reported when there is no replication stream.
var noReplID = strings.Repeat("0", 40)

func replicationSection(w *infoReport) {
	topo := w.srv.Topology.Load()
	inSync := ListedReplicas(topo, w.port)
	last, committed := LogOffsets(w.log)
	downstream, _ := w.node.Exporter.Status()
	id, last := ReportedStream(downstream, last)
	writeRoleFields(w)
	w.field("connected_slaves", len(downstream)+len(inSync))
	if w.srv.Admission.Limits().MinReplicas > 0 {
		w.fields("min_slaves_good_slaves", topo.FaultTolerance())
	}
	for i, c := range downstream {
		w.field("slave"+strconv.Itoa(i), fmt.Sprintf("ip=%s,port=%d,state=%s,offset=%d,lag=%d",
			c.Host, c.Port, c.State, c.Acked, int(c.Lag.Seconds())))
	}
	for i, m := range inSync {
		port := cmp.Or(m.ClusterModePort, m.ClientPort)
		w.field("slave"+strconv.Itoa(len(downstream)+i),
			fmt.Sprintf("ip=%s,port=%d,state=online,offset=%d,lag=0", m.Host, port, committed))
	}
	if c := w.srv.Membership.Cluster(); c != nil {
		st, hasRecoveryPoint := c.ReplicationStats(), 0
		if c.HasRecoveryPoint() {
			hasRecoveryPoint = 1
		}
		w.fields("troupe_has_recovery_point", hasRecoveryPoint, "troupe_replica_reads", st.ReplicaReads)
	}
	writeStandbyFields(w)
	target, underReplicated, syncing := topo.ReplicaTarget(), 0, 0
	for i := range topo.Assignments {
		if topo.LacksReplicas(&topo.Assignments[i], target) {
			underReplicated++
		}
		if topo.SyncingReplicas(&topo.Assignments[i]).Len() > 0 {
			syncing++
		}
	}
	w.fields("troupe_shards_under_replicated", underReplicated, "troupe_shards_syncing", syncing)
	w.fields("troupe_placement_dense", min(int(topo.Hub), 1))
	w.fields(
		"master_failover_state", "no-failover", "troupe_replication_factor", topo.ReplicationFactor,
		"troupe_replicas_in_sync", topo.FaultTolerance()+1, // counts the primary, as the replication factor does
		"master_replid", id, "master_replid2", noReplID, "master_repl_offset", last, "second_repl_offset", -1,
		"repl_backlog_active", 0, "repl_backlog_size", 0, "repl_backlog_first_byte_offset", 0, "repl_backlog_histlen",
		0,
	)
}

// ListedReplicas returns the nodes that INFO and ROLE list as this node's replicas on a port. A standalone client gets
// none, because it sees the cluster as one server, and would find a second master if it connected to one of them.
func ListedReplicas(topo *topology.Topology, port *session.Port) []*topology.Member {
	if !port.ClusterMode {
		return nil
	}
	return topo.InSyncReplicas(topo.Self)
}

// ReportedStream returns the replication ID and offset that INFO and ROLE report. It uses the first downstream server's
// replication stream, because tools compare these values with that server's own. Without a downstream server, it
// returns an all-zero ID and logOffset.
func ReportedStream(servers []downstream.Status, logOffset int64) (id string, offset int64) {
	if len(servers) == 0 {
		return noReplID, logOffset
	}
	return servers[0].ID, servers[0].Offset
}

// writeRoleFields writes the role fields at the start of INFO's Replication section.
func writeRoleFields(w *infoReport) {
	l := w.srv.Admission.Limits()
	upstream := l.Upstream
	if upstream == nil {
		w.field("role", "master")
		return
	}
	link, asInt := "down", map[bool]int{true: 1}
	if upstream.EffectiveState(w.srv.Topology.Load()) == admission.UpstreamUp {
		link = "up"
	}
	w.fields("role", "slave", "master_host", upstream.Host, "master_port", upstream.Port, "master_link_status", link,
		"master_sync_in_progress", asInt[upstream.State == admission.UpstreamLoading], "slave_repl_offset",
		w.node.Importer.Offset(),
		// Priority 0 stops Sentinel from promoting the cluster.
		"slave_priority", 0, "slave_read_only", asInt[l.ReadOnly])
}

// writeStandbyFields writes the fields that describe a cluster that follows a backup archive.
func writeStandbyFields(w *infoReport) {
	st := w.node.Standby.Stats()
	if st == nil {
		w.field("troupe_standby_enabled", 0)
		return
	}
	w.fields("troupe_standby_enabled", 1, "troupe_standby_phase", string(st.Phase))
	if !st.Point.IsZero() {
		w.fields("troupe_standby_point_time", st.Point.Unix(), "troupe_standby_lag_seconds", twoDecimals(st.LagSeconds))
	}
}

// LogOffsets returns the last position and the commit position of a node's log. Both are 0 if the log is not in use.
func LogOffsets(l *changelog.Log) (last, committed int64) {
	if l == nil {
		return 0, 0
	}
	return int64(l.Last()), int64(l.Committed())
}
