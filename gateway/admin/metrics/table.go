package metrics

// kind is a Prometheus metric type.
type kind int

const (
	gauge kind = iota
	counter
)

// metric maps an INFO field to a Prometheus metric. The names are those of redis_exporter (oliver006/redis_exporter,
// exporter/exporter.go, August 2026), so that dashboards and alerts written for it work unchanged.
type metric struct {
	field string // the INFO field
	name  string // without the redis_ or troupe_ prefix
	kind  kind
	help  string
}

// redisMetrics lists the numeric INFO fields. Status fields are exported as 1 for ok and 0 otherwise.
var redisMetrics = []metric{
	{"uptime_in_seconds", "uptime_in_seconds", gauge, "Seconds since the node started"},
	{"process_id", "process_id", gauge, "Process ID"},
	{"connected_clients", "connected_clients", gauge, "Clients"},
	{"blocked_clients", "blocked_clients", gauge, "Clients waiting in a blocking command"},
	{"maxclients", "max_clients", gauge, "Maximum number of clients"},
	{"tracking_clients", "tracking_clients", gauge, "Clients with client-side caching enabled"},
	{"pubsub_clients", "pubsub_clients", gauge, "Clients subscribed to channels"},
	{"client_recent_max_input_buffer", "client_recent_max_input_buffer_bytes", gauge, "Largest client input buffer"},
	{"client_recent_max_output_buffer", "client_recent_max_output_buffer_bytes", gauge, "Largest client output buffer"},

	{"used_memory", "memory_used_bytes", gauge, "Memory in use"},
	{"used_memory_rss", "memory_used_rss_bytes", gauge, "Resident set size of the process"},
	{"used_memory_peak", "memory_used_peak_bytes", gauge, "Peak memory in use"},
	{"used_memory_overhead", "memory_used_overhead_bytes", gauge,
		"Memory used for anything other than keys and values"},
	{"used_memory_dataset", "memory_used_dataset_bytes", gauge, "Memory used by keys and values"},
	{"allocator_active", "allocator_active_bytes", gauge, "Memory in use, including fragmentation"},
	{"allocator_allocated", "allocator_allocated_bytes", gauge, "Memory in use"},
	{"allocator_resident", "allocator_resident_bytes", gauge, "Resident memory"},
	{"mem_fragmentation_ratio", "mem_fragmentation_ratio", gauge, "Resident memory divided by memory in use"},
	{"mem_fragmentation_bytes", "mem_fragmentation_bytes", gauge, "Resident memory minus memory in use"},
	{"mem_not_counted_for_evict", "mem_not_counted_for_eviction_bytes", gauge, "Memory not counted toward maxmemory"},
	{"mem_clients_normal", "mem_clients_normal", gauge, "Memory used by clients"},
	{"mem_clients_slaves", "mem_clients_slaves", gauge,
		"Memory used by changes that downstream Redis servers have not acknowledged"},
	{"mem_total_replication_buffers", "mem_total_replication_buffers_bytes", gauge,
		"Memory used by downstream buffers and the replication backlog"},
	{"lazyfree_pending_objects", "lazyfree_pending_objects", gauge, "Deleted values waiting to be freed"},
	{"lazyfreed_objects", "lazyfreed_objects", counter, "Values freed in the background"},

	{"loading", "loading_dump_file", gauge, "1 while the node is loading its data"},
	{"rdb_changes_since_last_save", "rdb_changes_since_last_save", gauge, "Changes since the last RDB save"},
	{"rdb_bgsave_in_progress", "rdb_bgsave_in_progress", gauge, "1 while an RDB save is in progress"},
	{"rdb_last_save_time", "rdb_last_save_timestamp_seconds", gauge, "Unix time of the last RDB save"},
	{"rdb_last_bgsave_status", "rdb_last_bgsave_status", gauge, "1 if the last RDB save succeeded"},
	{"rdb_last_bgsave_time_sec", "rdb_last_bgsave_duration_sec", gauge, "Duration of the last RDB save"},
	{"rdb_current_bgsave_time_sec", "rdb_current_bgsave_duration_sec", gauge,
		"Duration of the current RDB save so far"},
	{"rdb_saves", "rdb_saves_total", counter, "Number of RDB saves"},
	{"aof_enabled", "aof_enabled", gauge, "1 if every change is logged to disk"},
	{"aof_rewrite_in_progress", "aof_rewrite_in_progress", gauge, "1 while a checkpoint is being written"},
	{"aof_last_rewrite_time_sec", "aof_last_rewrite_duration_sec", gauge, "Duration of the last checkpoint"},
	{"aof_current_rewrite_time_sec", "aof_current_rewrite_duration_sec", gauge,
		"Duration of the current checkpoint so far"},
	{"aof_last_bgrewrite_status", "aof_last_bgrewrite_status", gauge, "1 if the last checkpoint succeeded"},
	{"aof_last_write_status", "aof_last_write_status", gauge, "0 while writes to the change log are failing"},
	{"aof_current_size", "aof_current_size_bytes", gauge, "Size of the change log on disk"},
	{"aof_base_size", "aof_base_size_bytes", gauge, "Size of the checkpoints on disk"},

	{"total_connections_received", "connections_received_total", counter, "Client connections accepted"},
	{"total_commands_processed", "commands_processed_total", counter, "Commands"},
	{"total_net_input_bytes", "net_input_bytes_total", counter, "Bytes received from clients"},
	{"total_net_output_bytes", "net_output_bytes_total", counter, "Bytes sent to clients"},
	{"rejected_connections", "rejected_connections_total", counter, "Client connections rejected"},
	{"expired_subkeys", "expired_subkeys_total", counter, "Hash fields that expired"},
	{"expired_keys", "expired_keys_total", counter, "Keys that expired"},
	{"evicted_keys", "evicted_keys_total", counter, "Keys evicted because of the memory limit"},
	{"evicted_clients", "evicted_clients_total", counter, "Clients disconnected because of the memory limit"},
	{"evicted_scripts", "evicted_scripts_total", counter, "EVAL scripts evicted from the script cache"},
	{"keyspace_hits", "keyspace_hits_total", counter, "Key lookups that found the key"},
	{"keyspace_misses", "keyspace_misses_total", counter, "Key lookups that did not find the key"},
	{"total_error_replies", "total_error_replies", counter, "Error replies sent to clients"},
	{"pubsub_channels", "pubsub_channels", gauge, "Channels with subscribers"},
	{"pubsub_patterns", "pubsub_patterns", gauge, "Patterns with subscribers"},
	{"pubsubshard_channels", "pubsubshard_channels", gauge, "Shard channels with subscribers"},
	{"tracking_total_keys", "tracking_total_keys", gauge, "Keys tracked for client-side caching"},
	{"tracking_total_items", "tracking_total_items", gauge, "Tracked pairs of key and client"},
	{"tracking_total_prefixes", "tracking_total_prefixes", gauge, "Prefixes tracked for client-side caching"},
	{"latest_fork_usec", "latest_fork_usec", gauge, "Always 0, because Troupe never forks"},

	{"connected_slaves", "connected_slaves", gauge, "Number of in-sync replicas of this node"},
	{"master_repl_offset", "master_repl_offset", gauge, "Current position of the change log"},

	{"used_cpu_sys", "cpu_sys_seconds_total", counter, "System CPU time"},
	{"used_cpu_user", "cpu_user_seconds_total", counter, "User CPU time"},
}

// troupeMetrics lists the INFO fields that have no Redis equivalent. They are exported with the prefix troupe_.
var troupeMetrics = []metric{
	{"troupe_recovered_panics", "recovered_panics_total", counter,
		"Panics that the node has recovered from; each is a bug, so please report it"},
	{"troupe_replication_factor", "replication_factor", gauge, "Configured replication factor, including the primary"},
	{"troupe_replicas_in_sync", "replicas_in_sync", gauge,
		"Minimum number of in-sync nodes holding any key, including the primary"},
	{"troupe_shards_under_replicated", "shards_under_replicated", gauge, "Shards of the cluster that lack a replica"},
	{"troupe_shards_syncing", "shards_syncing", gauge, "Shards of the cluster that are being copied to a new replica"},
	{"troupe_placement_dense", "placement_dense", gauge, "1 if the cluster keeps all primaries on one node"},
	{"troupe_commands_inline", "commands_inline_total", counter, "Single-key commands that ran on an event loop"},
	{"troupe_sagas_coordinated", "sagas_total", counter, "Multi-shard commands that ran through a coordinator"},
	{"troupe_remote_rounds", "remote_rounds_total", counter,
		"Round trips to other nodes during which transactions held locks"},
	{"troupe_calls_parked", "calls_parked_total", counter,
		"Multi-shard commands on this node's keys that waited for a lock or a busy shard"},
	{"troupe_calls_returned", "calls_returned_total", counter,
		"Multi-shard commands that this node coordinated because the node with their keys could not complete them"},
	{"troupe_time_restarts", "time_restarts_total", counter,
		"Restarts of multi-shard commands that met a key which had expired or changed since their time was chosen"},
	{"troupe_gc_pause_max_us", "gc_pause_max_microseconds", gauge, "Longest garbage collection pause"},

	{"troupe_backup_enabled", "backup_enabled", gauge, "1 if backup-url is set"},
	{"troupe_backup_point_age_seconds", "backup_point_age_seconds", gauge,
		"Age of the newest restore point, or the time since backups were turned on if there is none"},
	{"troupe_backup_backlog", "backup_backlog_bytes", gauge, "Changes on this node that are not in the archive yet"},
	{"troupe_backup_backlog_limit", "backup_backlog_limit_bytes", gauge,
		"Size of the backup backlog at which this node discards changes"},
	{"troupe_backup_archive_bytes", "backup_archive_bytes", gauge, "Size of the cluster's backup archive"},
	{"troupe_backup_gaps", "backup_gaps_total", counter,
		"Gaps in the archive that this node has recorded as the catalog leader"},
	{"troupe_backup_failed_rounds", "backup_failed_rounds_total", counter,
		"Attempts to take a restore point that have failed while this node was the catalog leader"},
	{"troupe_backup_uploaded_bytes", "backup_uploaded_bytes_total", counter, "Bytes written to the backup archive"},

	{"troupe_standby_enabled", "standby_enabled", gauge, "1 if the cluster is a standby"},
	{"troupe_standby_lag_seconds", "standby_lag_seconds", gauge, "Age of the restore point that the standby serves"},
}
