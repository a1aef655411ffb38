package metrics

// kind is what a metric is to Prometheus.
type kind int

const (
	gauge kind = iota
	counter
)

// metric is a field of INFO as Prometheus has it. Names are those of redis_exporter (oliver006/redis_exporter,
// exporter/exporter.go, August 2026), so that dashboards and alerts that were made for it work unchanged.
type metric struct {
	field string // of INFO
	name  string // without redis_
	kind  kind
	help  string
}

// fields are what INFO says in numbers. Fields that are words are 1 for ok, and 0.
var redisMetrics = []metric{
	{"uptime_in_seconds", "uptime_in_seconds", gauge, "Seconds since the node started"},
	{"process_id", "process_id", gauge, "Number of its process"},
	{"connected_clients", "connected_clients", gauge, "Clients"},
	{"blocked_clients", "blocked_clients", gauge, "Clients that wait in a blocking command"},
	{"maxclients", "max_clients", gauge, "How many clients there may be"},
	{"tracking_clients", "tracking_clients", gauge, "Clients that keep copies of keys"},
	{"pubsub_clients", "pubsub_clients", gauge, "Clients that subscribe to channels"},
	{"client_recent_max_input_buffer", "client_recent_max_input_buffer_bytes", gauge, "The most that a client has unread"},
	{"client_recent_max_output_buffer", "client_recent_max_output_buffer_bytes", gauge, "The most that a client was not sent yet"},

	{"used_memory", "memory_used_bytes", gauge, "Memory in use"},
	{"used_memory_rss", "memory_used_rss_bytes", gauge, "Physical memory of the process"},
	{"used_memory_peak", "memory_used_peak_bytes", gauge, "The most memory that was in use"},
	{"used_memory_overhead", "memory_used_overhead_bytes", gauge, "Memory that is not keys and values"},
	{"used_memory_dataset", "memory_used_dataset_bytes", gauge, "Memory of keys and values"},
	{"allocator_active", "allocator_active_bytes", gauge, "Memory in use, with what fragmentation takes"},
	{"allocator_allocated", "allocator_allocated_bytes", gauge, "Memory in use"},
	{"allocator_resident", "allocator_resident_bytes", gauge, "Physical memory"},
	{"mem_fragmentation_ratio", "mem_fragmentation_ratio", gauge, "Physical memory by memory in use"},
	{"mem_fragmentation_bytes", "mem_fragmentation_bytes", gauge, "Physical memory less memory in use"},
	{"mem_not_counted_for_evict", "mem_not_counted_for_eviction_bytes", gauge, "Memory that maxmemory does not count"},
	{"mem_clients_normal", "mem_clients_normal", gauge, "Memory of clients"},
	{"mem_clients_slaves", "mem_clients_slaves", gauge, "Memory of changes that downstream Redis servers have not acknowledged"},
	{"mem_total_replication_buffers", "mem_total_replication_buffers_bytes", gauge, "The same, plus the replication backlog"},
	{"lazyfree_pending_objects", "lazyfree_pending_objects", gauge, "Deleted values whose memory is not free yet"},
	{"lazyfreed_objects", "lazyfreed_objects", gauge, "Values that were freed in the background"},

	{"loading", "loading_dump_file", gauge, "1 while the node reads its files"},
	{"rdb_changes_since_last_save", "rdb_changes_since_last_save", gauge, "Changes that dump.rdb does not have"},
	{"rdb_bgsave_in_progress", "rdb_bgsave_in_progress", gauge, "1 while dump.rdb is written"},
	{"rdb_last_save_time", "rdb_last_save_timestamp_seconds", gauge, "When dump.rdb was written last"},
	{"rdb_last_bgsave_status", "rdb_last_bgsave_status", gauge, "1 if that went well"},
	{"rdb_last_bgsave_time_sec", "rdb_last_bgsave_duration_sec", gauge, "Seconds that it took"},
	{"rdb_current_bgsave_time_sec", "rdb_current_bgsave_duration_sec", gauge, "Seconds since the present one began"},
	{"rdb_saves", "rdb_saves_total", gauge, "How often dump.rdb was written"},
	{"aof_enabled", "aof_enabled", gauge, "1 if every change is written to the disk at once"},
	{"aof_rewrite_in_progress", "aof_rewrite_in_progress", gauge, "1 while a checkpoint is written"},
	{"aof_last_rewrite_time_sec", "aof_last_rewrite_duration_sec", gauge, "Seconds that the last checkpoint took"},
	{"aof_current_rewrite_time_sec", "aof_current_rewrite_duration_sec", gauge, "Seconds since the present one began"},
	{"aof_last_bgrewrite_status", "aof_last_bgrewrite_status", gauge, "1 if the last checkpoint went well"},
	{"aof_last_write_status", "aof_last_write_status", gauge, "0 while the disk takes no changes"},
	{"aof_current_size", "aof_current_size_bytes", gauge, "The log of changes on the disk"},
	{"aof_base_size", "aof_base_size_bytes", gauge, "The checkpoints on the disk"},

	{"total_connections_received", "connections_received_total", counter, "Clients that have connected"},
	{"total_commands_processed", "commands_processed_total", counter, "Commands"},
	{"total_net_input_bytes", "net_input_bytes_total", counter, "Bytes from clients"},
	{"total_net_output_bytes", "net_output_bytes_total", counter, "Bytes to clients"},
	{"rejected_connections", "rejected_connections_total", counter, "Clients that were not let in"},
	{"expired_keys", "expired_keys_total", counter, "Keys whose time has ended"},
	{"evicted_keys", "evicted_keys_total", counter, "Keys that were removed for lack of memory"},
	{"evicted_clients", "evicted_clients_total", counter, "Clients that were disconnected for lack of memory"},
	{"evicted_scripts", "evicted_scripts_total", counter, "Scripts of EVAL that were removed from the cache"},
	{"keyspace_hits", "keyspace_hits_total", counter, "Keys that were looked up and found"},
	{"keyspace_misses", "keyspace_misses_total", counter, "Keys that were looked up and not there"},
	{"total_error_replies", "total_error_replies", counter, "Errors that clients were told"},
	{"pubsub_channels", "pubsub_channels", gauge, "Channels with subscribers"},
	{"pubsub_patterns", "pubsub_patterns", gauge, "Patterns with subscribers"},
	{"pubsubshard_channels", "pubsubshard_channels", gauge, "Shard channels with subscribers"},
	{"tracking_total_keys", "tracking_total_keys", gauge, "Keys that clients keep copies of"},
	{"tracking_total_items", "tracking_total_items", gauge, "Such copies"},
	{"tracking_total_prefixes", "tracking_total_prefixes", gauge, "Prefixes that clients track"},
	{"latest_fork_usec", "latest_fork_usec", gauge, "Always 0: nothing forks"},

	{"connected_slaves", "connected_slaves", gauge, "Nodes that have a copy of all that this one has"},
	{"master_repl_offset", "master_repl_offset", gauge, "Position of the log of changes"},

	{"used_cpu_sys", "cpu_sys_seconds_total", counter, "Processor time in the system"},
	{"used_cpu_user", "cpu_user_seconds_total", counter, "Processor time in the program"},
}

// own are what Redis has no name for: troupe_.
var troupeMetrics = []metric{
	{"troupe_recovered_panics", "recovered_panics_total", counter, "Defects that the node has met and survived: please report them"},
	{"troupe_replication_factor", "replication_factor", gauge, "On how many nodes each key is to be"},
	{"troupe_replicas_in_sync", "replicas_in_sync", gauge, "On how many nodes each key is at least"},
	{"troupe_commands_inline", "commands_inline_total", counter, "Commands over several shards that ran at once"},
	{"troupe_sagas_by_messages", "sagas_total", counter, "Commands over several shards that ran by messages"},
	{"troupe_gc_pause_max_us", "gc_pause_max_microseconds", gauge, "The longest pause for the collection of garbage"},
}
