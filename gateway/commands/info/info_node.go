package info

import (
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/node/version"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/keyspace"
)

// ticksPerSecond is the frequency at which shards run their background work.
const ticksPerSecond = 10

func serverSection(w *infoReport) {
	now := w.srv.Clock.Now()
	uptime := int64(now.Sub(w.srv.Started) / time.Second)
	w.fields(
		"redis_version", version.Redis, "redis_git_sha1", "00000000", "redis_git_dirty", 0, "redis_build_id", 0,
		"redis_mode", w.port.Mode(),
		"troupe_version", version.Number, "troupe_shards", w.srv.Shards.Len(),
		"troupe_recovered_panics", recoveredPanics(w.srv),
		"os", runtime.GOOS+" "+runtime.GOARCH, "arch_bits", strconv.IntSize,
		"go_version", runtime.Version(), "process_id", process.ID(), "process_supervised", "no",
		"run_id", w.srv.RunID, "tcp_port", w.port.Number,
		"server_time_usec", now.UnixMicro(), "uptime_in_seconds", uptime, "uptime_in_days", uptime/(24*60*60),
		"hz", ticksPerSecond, "configured_hz", w.node.Settings.Value("hz"),
		"lru_clock", now.Unix()&lruClockMask, "executable", process.Executable(), "config_file",
		w.node.Settings.Value(config.ConfigFile), "io_threads_active", boolToInt(len(w.srv.Stats.Threads()) > 1),
	)
	writeListeners(w)
}

// writeListeners describes the ports on which the node accepts clients. The numbers in the names are those that Redis
// gives to each kind of listener.
func writeListeners(w *infoReport) {
	settings := w.node.Settings
	addresses := ",bind=" + strings.Join(strings.Fields(settings.Value("bind")), ",bind=")
	if port := settings.Value("port"); port != "0" {
		w.field("listener0", "name=tcp"+addresses+",port="+port)
	}
	if path := settings.Value("unixsocket"); path != "" {
		w.field("listener1", "name=unix,bind="+path)
	}
	if port := settings.Value("tls-port"); port != "0" {
		w.field("listener2", "name=tls"+addresses+",port="+port)
	}
}

// threadsSection reports each event loop as an I/O thread.
func threadsSection(w *infoReport) {
	threads := w.srv.Stats.Threads()
	for i := range threads {
		t := &threads[i]
		w.field("io_thread_"+strconv.Itoa(i),
			fmt.Sprintf("clients=%d,reads=%d,writes=%d", t.Clients.Load(), t.Reads.Load(), t.Writes.Load()))
	}
}

// lruClockMask limits a time to the range of the Redis LRU clock.
const lruClockMask = 1<<24 - 1

// recoveredPanics returns the number of panics recovered in shards, in commands outside shards, and in control message
// handlers.
func recoveredPanics(srv *session.Server) uint64 {
	n := srv.Stats.RecoveredPanics.Load() + rejectedTraffic(srv).ControlPanic
	for _, h := range srv.Shards.All() {
		n += h.Panics()
	}
	return n
}

func clientsSection(w *infoReport) {
	subscribed := 0
	subscribed, _, _, _ = w.node.Hub.Counts()
	maxInput, maxOutput := w.srv.Samples.Buffers()
	tracking, _ := w.node.Tracker.Counts()
	blockingKeys, mustExist := w.srv.Clients.BlockingKeys()
	w.fields(
		"connected_clients", w.srv.Clients.Count(), "cluster_connections", 0,
		"maxclients", w.srv.Admission.Limits().MaxClients,
		"client_recent_max_input_buffer", maxInput, "client_recent_max_output_buffer", maxOutput,
		"blocked_clients", w.srv.Stats.Blocked.Load(), "tracking_clients", tracking, "clients_in_timeout_table", 0,
		"pubsub_clients", subscribed, "watching_clients", w.srv.Stats.Watching.Load(),
		"total_blocking_keys", blockingKeys, "total_blocking_keys_on_nokey", mustExist,
	)
	// This section does not query the shards by itself, so that it stays available while they are not.
	if w.hasShardStats {
		w.fields("total_watched_keys", w.portStats.Watched)
	}
}

func memorySection(w *infoReport) {
	m := w.memory()
	used, rss, peak := m.used, m.resident, m.peak
	limit := w.srv.Admission.Limits().MaxMemory
	system, active := process.SystemBytes(), m.active(w)
	w.fields(
		"used_memory", used, "used_memory_human", humanBytes(used),
		"used_memory_rss", rss, "used_memory_rss_human", humanBytes(rss),
		"used_memory_peak", peak, "used_memory_peak_human", humanBytes(peak),
		"used_memory_peak_time", w.srv.Samples.PeakTime(), "used_memory_peak_perc", percent(used, peak),
		"used_memory_overhead", used-w.nodeStats.Used, "used_memory_dataset", w.nodeStats.Used,
		"used_memory_dataset_perc", percent(w.nodeStats.Used, used),
		"used_memory_startup", 0, // used_memory excludes what an empty node needs
		"allocator_allocated", used, "allocator_active", active, "allocator_resident", rss,
		"allocator_frag_ratio", ratio(active, used), "allocator_frag_bytes", active-used,
		"allocator_rss_ratio", ratio(rss, active), "allocator_rss_bytes", rss-active,
		"total_system_memory", system, "total_system_memory_human", humanBytes(system),
	)
	writeScriptMemory(w)
	w.fields(
		"maxmemory", limit, "maxmemory_human", humanBytes(limit),
		"maxmemory_policy", w.node.Settings.Value("maxmemory-policy"),
		"mem_not_counted_for_evict", m.overhead.Total(), "mem_replication_backlog", m.overhead.Backlog,
		"mem_total_replication_buffers", m.overhead.Backlog+m.overhead.Downstream,
		"mem_clients_slaves", m.overhead.Downstream, "mem_clients_normal", m.overhead.Clients,
		"mem_fragmentation_ratio", ratio(rss, used), "mem_fragmentation_bytes", rss-used,
		"mem_allocator", "go", "active_defrag_running", min(w.nodeStats.Compacting, 1),
		"lazyfree_pending_objects", w.portStats.Garbage,
		"lazyfreed_objects", w.keyCounters()[keyspace.CountCollected],
		"troupe_arena_used", w.nodeStats.Used, "troupe_arena_resident", w.nodeStats.Resident, "troupe_go_heap",
		stats.HeapBytes(),
		"troupe_mapped", data.MappedBytes(), "troupe_replica_memory", m.replicas, "troupe_transit_used",
		m.overhead.Transit, "troupe_reserved_memory", w.srv.Shards.Memory.Reserved(),
		"troupe_backup_backlog", m.overhead.Backup, "troupe_container_limit", w.node.Memory.ContainerLimit(),
		"troupe_gc_pause_max_us", process.Sample().gcPause.Microseconds(),
	)
	if log := w.srv.Membership.Cluster(); log != nil {
		index, bytes := log.CatalogLog()
		w.fields("troupe_catalog_log_index", int64(index), "troupe_catalog_log_bytes", int64(bytes))
	}
}

// writeScriptMemory writes the fields of the memory section that describe scripts and functions. Troupe has no
// long-lived Lua interpreter, so the fields for the interpreters repeat the sizes of the scripts and libraries. They
// are present because monitoring tools use them to detect a growing script cache.
func writeScriptMemory(w *infoReport) {
	cache, libraries := w.srv.Scripts.Stats(), w.srv.Scripts.Functions()
	scripts, functions := int64(cache.Bytes), int64(libraries.Bytes())
	total := scripts + functions
	w.fields(
		"used_memory_lua", scripts, "used_memory_lua_human", humanBytes(scripts),
		"used_memory_vm_eval", scripts, "used_memory_vm_functions", functions,
		"used_memory_vm_total", total, "used_memory_vm_total_human", humanBytes(total),
		"used_memory_scripts_eval", scripts, "used_memory_functions", functions,
		"used_memory_scripts", total, "used_memory_scripts_human", humanBytes(total),
		"number_of_cached_scripts", cache.Scripts, "number_of_functions", libraries.Len(),
		"number_of_libraries", len(libraries.Libraries),
	)
}

func percent(part, total int64) string {
	return twoDecimals(100*float64(part)/float64(max(total, 1))) + "%"
}

func ratio(a, b int64) string { return twoDecimals(float64(a) / float64(max(b, 1))) }

func twoDecimals(f float64) string { return strconv.FormatFloat(f, 'f', 2, 64) }

// humanBytes formats a number of bytes as Redis does, for example "1.50M".
func humanBytes(n int64) string {
	if n < 1<<10 {
		return strconv.FormatInt(n, 10) + "B"
	}
	f, unit := float64(n), 0
	const units = "BKMGTP"
	for f >= 1<<10 && unit < len(units)-1 {
		f, unit = f/(1<<10), unit+1
	}
	return twoDecimals(f) + units[unit:unit+1]
}

func cpuSection(w *infoReport) {
	system, user := stats.CPUTimes()
	w.fields(
		"used_cpu_sys", formatSeconds(system), "used_cpu_user", formatSeconds(user),
		"used_cpu_sys_children", formatSeconds(0), "used_cpu_user_children", formatSeconds(0),
	)
}

func formatSeconds(d time.Duration) string { return strconv.FormatFloat(d.Seconds(), 'f', 6, 64) }
