package info

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/coordinator/cluster/replication"
	"github.com/troupedb/troupe/gateway/commands/persistence"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/keyspace"
)

// persistenceSection reports the number of changes since the last save on any node. It also reports the state of this
// node's snapshots and on-disk log.
func persistenceSection(w *infoReport) {
	st := w.node.Saver.Status()
	changes := w.portStats.Changes + w.srv.Scripts.Functions().Version
	if changes >= st.Changes { // otherwise the counters were reset when nodes restarted
		changes -= st.Changes
	} else if w.statsCached && w.srv.Clock.Now().Sub(st.Last) < 2*maxStatsLag { // or they predate the save
		changes = 0
	}
	keys := int64(0)
	for _, db := range w.portStats.DBs {
		keys += db.Keys
	}
	w.fields(
		"loading", boolToInt(w.srv.Loading.Active()), "async_loading", 0,
		"current_save_keys_processed", boolToInt(!st.Began.IsZero())*st.Done, "current_save_keys_total",
		boolToInt(!st.Began.IsZero())*keys,
		"rdb_changes_since_last_save", changes, "rdb_bgsave_in_progress", boolToInt(!st.Began.IsZero()),
		"rdb_last_save_time", persistence.LastSaved(w.srv, w.node.Saver).Unix(),
		"rdb_last_bgsave_status", okOrErr(!st.Failed),
		"rdb_last_bgsave_time_sec", secondsOrNone(st.Took, st.Count > 0),
		"rdb_current_bgsave_time_sec", secondsOrNone(time.Since(st.Began), !st.Began.IsZero()),
		"rdb_saves", st.Count, "rdb_saves_consecutive_failures", st.Failures,
		"rdb_last_cow_size", 0,
		"rdb_last_load_keys_expired", st.Expired, "rdb_last_load_keys_loaded", st.Loaded,
	)
	log := st.Log
	w.fields(
		"aof_enabled", boolToInt(log.On), "aof_rewrite_in_progress", boolToInt(log.Running), "aof_rewrite_scheduled", 0,
		"aof_last_rewrite_time_sec", secondsOrNone(log.Duration, log.Duration > 0),
		"aof_current_rewrite_time_sec", secondsOrNone(time.Since(log.Started), log.Running),
		"aof_rewrites", log.Rounds, "aof_rewrites_consecutive_failures", log.Failures,
		"aof_last_bgrewrite_status", okOrErr(log.Err == nil), "aof_last_write_status", okOrErr(!log.Full),
	)
	if log.On {
		w.fields("aof_current_size", log.Bytes, "aof_base_size", log.Stats.Bytes)
	}
	if r := st.Loading; w.srv.Loading.Active() && r.Read > 0 {
		remaining := time.Duration(float64(time.Since(r.Began)) * float64(r.Total-r.Read) / float64(r.Read))
		w.fields(
			"loading_start_time", w.srv.Clock.WallAt(r.Began).Unix(),
			"loading_total_bytes", r.Total, "loading_loaded_bytes", r.Read,
			"loading_loaded_perc", fmt.Sprintf("%.2f", 100*float64(r.Read)/float64(max(r.Total, 1))),
			"loading_eta_seconds", int64(remaining/time.Second),
		)
	}
	writeBackup(w)
}

// writeBackup writes the fields of the persistence section that describe continuous backup.
func writeBackup(w *infoReport) {
	st := w.node.Archiver.Status()
	if b := st.Report(); b == nil {
		w.fields("troupe_backup_enabled", 0, "troupe_backup_state", "off")
	} else {
		w.fields(
			"troupe_backup_enabled", 1, "troupe_backup_state", b.State, "troupe_backup_point_time", b.Point/1000,
			"troupe_backup_point_age_seconds", twoDecimals(st.PointAge.Seconds()),
			"troupe_backup_backlog_limit", st.BacklogLimit, "troupe_backup_archive_bytes", st.Usage.Bytes,
		)
	}
	w.fields(
		"troupe_backup_gaps", st.Gaps, "troupe_backup_failed_rounds", st.FailedRounds,
		"troupe_backup_uploaded_bytes", st.UploadedBytes,
	)
}

// boolToInt converts a boolean to the 0 or 1 that INFO reports.
func boolToInt(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

// secondsOrNone returns d in whole seconds, or -1 if valid is false.
func secondsOrNone(d time.Duration, valid bool) int64 {
	if !valid {
		return -1
	}
	return int64(d / time.Second)
}

func okOrErr(ok bool) string {
	if ok {
		return "ok"
	}
	return "err"
}

func statsSection(w *infoReport) {
	sagas := w.srv.SagaCounters()
	_, downstream := w.node.Exporter.Status()
	st, rates, repl := w.srv.Stats, w.srv.Samples.Throughput(), replicationStats(w.srv)
	channels, patterns, shardChannels := 0, 0, 0
	_, channels, patterns, shardChannels = w.node.Hub.Counts()
	_, prefixes := w.node.Tracker.Counts()
	keys := w.keyCounters()
	w.fields(
		"total_connections_received", st.Connections.Load(), "total_commands_processed", st.Commands.Load(),
		"instantaneous_ops_per_sec", int64(rates.Commands),
		"total_net_input_bytes", st.NetIn.Load(), "total_net_output_bytes", st.NetOut.Load(),
		"instantaneous_input_kbps", kilobytes(rates.In), "instantaneous_output_kbps", kilobytes(rates.Out),
		"rejected_connections", st.Rejected.Load(), "sync_full", repl.FullSyncs+downstream.Full,
		"sync_partial_ok", repl.Resumed+repl.Adopted+downstream.Resumed, "sync_partial_err",
		repl.ResumeFailures+downstream.ResumeFailures,
		"expired_subkeys", keys[keyspace.CountExpiredFields],
		"expired_subkeys_active", keys[keyspace.CountActivelyExpiredFields],
		"expired_keys", keys[keyspace.CountExpired], "expired_keys_active", keys[keyspace.CountActivelyExpired],
		"evicted_keys", keys[keyspace.CountEvicted],
		"total_eviction_exceeded_time", st.OverLimitMillis.Load(),
		"current_eviction_exceeded_time", st.OverLimitStreakMillis.Load(),
		"evicted_clients", st.EvictedClients.Load(), "evicted_scripts", w.srv.Scripts.Stats().Evicted,
		"keyspace_hits", keys[keyspace.CountHits], "keyspace_misses", keys[keyspace.CountMisses],
		"pubsub_channels", channels, "pubsub_patterns", patterns, "pubsubshard_channels", shardChannels,
		"latest_fork_usec", 0, "total_forks", 0, "migrate_cached_sockets", 0,
		"tracking_total_keys", w.portStats.TrackedKeys, "tracking_total_items", w.portStats.TrackedItems,
		"tracking_total_prefixes", prefixes,
		"client_output_buffer_limit_disconnections", st.OutputDisconnects.Load(),
		"client_query_buffer_limit_disconnections", st.QueryDisconnects.Load(),
		"total_error_replies", st.Errors.Load(), "unexpected_error_replies", 0,
		"acl_access_denied_auth", st.Denials[acl.DeniedAuth].Load(),
		"acl_access_denied_cmd", st.Denials[acl.DeniedCommand].Load(),
		"acl_access_denied_key", st.Denials[acl.DeniedKey].Load(),
		"acl_access_denied_channel", st.Denials[acl.DeniedChannel].Load(),
		"acl_access_denied_tls_cert", st.Denials[acl.DeniedCertificate].Load(),
		"troupe_commands_inline", st.CommandsRunInline.Load(), "troupe_commands_posted", st.PostedCommands.Load(),
		"troupe_sagas_coordinated", st.CoordinatedSagas.Load(), "troupe_reads_combined", st.CombinedReads.Load(),
		"troupe_time_restarts", sagas.TimeRestarts.Load(), "troupe_remote_rounds", sagas.RemoteRounds.Load(),
		"troupe_calls_grouped", sagas.GroupedCalls.Load(), "troupe_script_rehearsals", sagas.Rehearsals.Load(),
		"troupe_calls_parked", st.ParkedCalls.Load(), "troupe_calls_returned", st.ReturnedCalls.Load(),
		"troupe_watched_keys", w.portStats.Watched, "troupe_blocking_keys", w.portStats.Waiting,
	)
	writeLoopStats(w, rates)
}

// writeLoopStats writes the fields of the stats section that describe how the event loops spend their time.
func writeLoopStats(w *infoReport, rates stats.Throughput) {
	st, slow := w.srv.Stats, w.srv.Metrics.SlowTotals()
	commands, pipelines := int64(st.Commands.Load()), int64(st.Pipelines.Load())
	reads, writes := st.ReadsAndWrites()
	w.fields(
		"total_reads_processed", reads, "total_writes_processed", writes,
		"instantaneous_eventloop_cycles_per_sec", int64(rates.Iterations),
		"instantaneous_eventloop_duration_usec", int64(rates.IterationNanos/max(rates.Iterations, 1)/1000),
		"eventloop_cycles_with_clients_processing", st.Iterations.Load(), "total_client_processing_events", reads,
		"eventloop_cycles", st.Iterations.Load(), "eventloop_duration_sum", st.IterationNanos.Load()/1000,
		"eventloop_duration_cmd_sum", w.srv.Metrics.TotalTime().Microseconds(),
		"avg_pipeline_length_sum", commands, "avg_pipeline_length_cnt", pipelines,
		"avg_pipeline_length", ratio(commands, pipelines),
		"slowlog_commands_count", slow.Count,
		"slowlog_commands_time_ms_max", milliseconds(slow.Max), "slowlog_commands_time_ms_sum", milliseconds(slow.Sum),
	)
}

func milliseconds(d time.Duration) string { return ratio(int64(d), int64(time.Millisecond)) }

func kilobytes(bytes float64) string { return twoDecimals(bytes / (1 << 10)) }

// commandstatsSection reports per-command statistics. The times are estimates, because only the first call of a fast
// command in each event loop iteration is timed.
func commandstatsSection(w *infoReport) {
	for _, c := range w.srv.Metrics.List() {
		micros := c.Nanos / 1000
		text := fmt.Sprintf("calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d",
			c.Calls, micros, float64(micros)/float64(max(c.Calls, 1)), c.Rejected, c.Failed)
		if c.Slow.Count > 0 {
			text += fmt.Sprintf(",slowlog_count=%d,slowlog_time_ms_sum=%s,slowlog_time_ms_max=%s",
				c.Slow.Count, milliseconds(c.Slow.Sum), milliseconds(c.Slow.Max))
		}
		w.field("cmdstat_"+c.Info.FullName, text)
	}
}

func errorstatsSection(w *infoReport) {
	errors := w.srv.Metrics.Errors()
	for _, code := range slices.Sorted(maps.Keys(errors)) {
		w.field("errorstat_"+safeName(code), fmt.Sprintf("count=%d", errors[code]))
	}
}

// safeName replaces INFO's delimiter characters in name. Error codes need this, because scripts can choose them freely.
func safeName(name string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune("#:\n\r", r) {
			return '_'
		}
		return r
	}, name)
}

// clusterSection reports cluster_enabled, which clients check before they send CLUSTER commands, and the cluster-mode
// port. It also reports the number of unavailable shards, whose keys are missing from the other sections.
//
// The remaining fields count traffic that the internal ports rejected because it came from unknown hosts or misbehaving
// nodes. They are zero in a healthy cluster, except for messages dropped while nodes join and leave.
func clusterSection(w *infoReport) {
	rejected, clusterEnabled := rejectedTraffic(w.srv), 0
	if w.port.ClusterMode {
		clusterEnabled = 1
	}
	w.fields(
		"cluster_enabled", clusterEnabled, "troupe_cluster_mode_port", w.srv.Ports.ClusterModePort.Number,
		"troupe_cluster_id", w.srv.Topology.Load().ClusterID,
		"troupe_peer_port_refused", w.srv.PeerNet.Refused(),
		"troupe_gossip_port_refused", rejected.GossipNodes, "troupe_gossip_port_bad_input", rejected.GossipInput,
		"troupe_actor_port_refused", rejected.Control, "troupe_actor_messages_dropped", rejected.ControlLost,
	)
	if w.shardsDown > 0 {
		w.field("troupe_shards_down", w.shardsDown)
	}
}

// replicationStats returns this node's replication counters, both as a primary and as a replica.
func replicationStats(srv *session.Server) (s replication.Stats) {
	if c := srv.Membership.Cluster(); c != nil {
		s = c.ReplicationStats()
	}
	return s
}

// rejectedTraffic returns the rejection counters of the gossip and control ports, or zeros if the node has no such
// ports.
func rejectedTraffic(srv *session.Server) (t cluster.RejectionStats) {
	if c := srv.Membership.Cluster(); c != nil {
		t = c.RejectionStats()
	}
	return t
}

func keyspaceSection(w *infoReport) {
	for i, db := range w.portStats.DBs {
		if db.Keys > 0 {
			w.field(fmt.Sprintf("db%d", i), fmt.Sprintf("keys=%d,expires=%d,avg_ttl=%d,subexpiry=%d",
				db.Keys, db.Volatile, db.TTL, db.ExpiringHashes))
		}
	}
}
