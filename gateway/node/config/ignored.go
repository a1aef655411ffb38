package config

import "slices"

// ignoredParameters lists the Redis parameters that do not apply to Troupe. CONFIG GET returns them, CONFIG SET rejects
// changes and gives the reason, and a node that is started with one reports that it has no effect. An unsafeValue
// prevents the start.
var ignoredParameters = slices.Concat(
	unsupported("Troupe does not change its process title or show a logo", []parameter{
		{name: "always-show-logo", kind: boolean{}, defaultValue: "no", immutable: true},
		{name: "set-proc-title", kind: boolean{}, defaultValue: "yes", immutable: true},
		{name: "proc-title-template", kind: plainText{}, defaultValue: "{title} {listen-addr} {server-mode}"},
	}),
	unsupported("a node always notifies systemd when it is started by systemd", []parameter{
		{name: "supervised", kind: enum{"upstart", "systemd", "auto", "no"}, defaultValue: "no", immutable: true},
	}),
	unsupported("use the service manager instead, for example OOMScoreAdjust and CPUAffinity in systemd", []parameter{
		{name: "oom-score-adj", kind: enum{"no", "yes", "relative", "absolute"}, defaultValue: "no"},
		{name: "oom-score-adj-values", kind: plainText{}, defaultValue: "0 200 800"},
		{name: "server_cpulist", alias: "server-cpulist", kind: plainText{}, immutable: true},
		{name: "bio_cpulist", alias: "bio-cpulist", kind: plainText{}, immutable: true},
		{name: "aof_rewrite_cpulist", alias: "aof-rewrite-cpulist", kind: plainText{}, immutable: true},
		{name: "bgsave_cpulist", alias: "bgsave-cpulist", kind: plainText{}, immutable: true},
	}),
	unsupported("Troupe never forks, so transparent huge pages only improve performance", []parameter{
		{name: "disable-thp", kind: boolean{}, defaultValue: "yes", immutable: true},
	}),
	unsupported("each event loop always reads from its own clients", []parameter{
		{name: "io-threads-do-reads", kind: boolean{}, defaultValue: "no", immutable: true, hidden: true},
	}),
	unsupported("the operating system chooses the route for outgoing connections", []parameter{
		{name: "bind-source-addr", kind: plainText{}},
		{name: "socket-mark-id", kind: anyLong, defaultValue: "0", immutable: true},
	}),
	unsupported("it applies only to Redis's startup checks and crash reports", []parameter{
		{name: "crash-log-enabled", kind: boolean{}, defaultValue: "yes"},
		{name: "crash-memcheck-enabled", kind: boolean{}, defaultValue: "yes"},
		{name: "ignore-warnings", kind: plainText{}},
	}),
	unsupported("it applies only to the messages between RedisTimeSeries modules in a Redis Cluster", []parameter{
		{name: "ts-num-threads", kind: integer{min: 1, max: 16}, defaultValue: "3"},
		{name: "ts-libmr-protocol", kind: plainText{}, defaultValue: "INTERNAL", immutable: true},
	}),
	unsupported("it applies only to Redis's test suite", []parameter{
		{name: "key-load-delay", kind: anyInt, defaultValue: "0", hidden: true},
		{name: "rdb-key-save-delay", kind: anyInt, defaultValue: "0", hidden: true},
		{name: "watchdog-period", kind: anyInt, defaultValue: "0", hidden: true},
		{name: "use-exit-on-panic", kind: boolean{}, defaultValue: "no", hidden: true},
		{name: "loading-process-events-interval-bytes", kind: anyInt, defaultValue: "2097152", hidden: true},
	}),
	unsupported("Troupe has its own allocator, which always compacts memory in the background", []parameter{
		{name: "activedefrag", kind: boolean{}, defaultValue: "no"},
		{name: "jemalloc-bg-thread", kind: boolean{}, defaultValue: "yes"},
		{name: "active-defrag-cycle-min", kind: anyInt, defaultValue: "1"},
		{name: "active-defrag-cycle-max", kind: anyInt, defaultValue: "25"},
		{name: "active-defrag-threshold-lower", kind: anyInt, defaultValue: "10"},
		{name: "active-defrag-threshold-upper", kind: anyInt, defaultValue: "100"},
		{name: "active-defrag-max-scan-fields", kind: anyLong, defaultValue: "1000"},
		{name: "active-defrag-ignore-bytes", kind: anyBytes, defaultValue: "104857600"},
	}),
	unsupported("shards always run their background work 10 times per second", []parameter{
		{name: "hz", kind: anyInt, defaultValue: "10"},
	}),
	unsupported("Troupe's on-disk log does not use the AOF format", []parameter{
		{name: "aof-timestamp-enabled", kind: boolean{}, defaultValue: "no", unsafeValue: "yes"},
		{name: "aof-load-corrupt-tail-max-size", kind: anyLong, defaultValue: "0"},
		{name: "aof-disable-auto-gc", kind: boolean{}, defaultValue: "no"},
	}),
	unsupported("files are always checksummed", []parameter{
		{name: "rdbchecksum", kind: boolean{}, defaultValue: "yes", immutable: true},
	}),
	unsupported("a shutdown takes as long as the shard handoff needs", []parameter{
		{name: "shutdown-timeout", kind: anyInt, defaultValue: "10"},
	}),
	unsupported("Troupe cannot load modules", []parameter{
		{name: "enable-module-command", kind: enum{"no", "yes", "local"}, defaultValue: "no", immutable: true},
	}),
	unsupported("dir and dbfilename cannot change while a node is running", []parameter{
		{name: "enable-protected-configs", kind: enum{"no", "yes", "local"}, defaultValue: "no", immutable: true},
	}),
	unsupported("the backlog is always the system maximum (net.core.somaxconn)", []parameter{
		{name: "tcp-backlog", kind: anyInt, defaultValue: "511", immutable: true},
	}),
	unsupported("replication between nodes is automatic: see replication-factor", []parameter{
		{name: "repl-disable-tcp-nodelay", kind: boolean{}, defaultValue: "no"},
		{name: "repl-diskless-load", kind: enum{"disabled", "on-empty-db", "swapdb", "flushdb"},
			defaultValue: "disabled"},
		{name: "repl-diskless-sync-max-replicas", kind: anyInt, defaultValue: "0"},
		{name: "replica-lazy-flush", alias: "slave-lazy-flush", kind: boolean{}, defaultValue: "no"},
		{name: "replica-ignore-maxmemory", alias: "slave-ignore-maxmemory", kind: boolean{}, defaultValue: "yes"},
		{name: "replica-ignore-disk-write-errors", kind: boolean{}, defaultValue: "no"},
		{name: "replica-full-sync-buffer-limit", kind: anyBytes, defaultValue: "0"},
		{name: "replica-announced", kind: boolean{}, defaultValue: "yes"},
	}),
	unsupported("any in-sync replica can be promoted", []parameter{
		{name: "replica-priority", alias: "slave-priority", kind: anyInt, defaultValue: "100", unsafeValue: "0"},
	}),
	unsupported("the files for full syncs are always deleted", []parameter{
		{name: "rdb-del-sync-files", kind: boolean{}, defaultValue: "no"},
	}),
	unsupported("an import always stops when a replicated command fails", []parameter{
		{name: "propagation-error-behavior", kind: enum{"ignore", "panic", "panic-on-replicas"},
			defaultValue: "ignore"},
	}),
	unsupported("Troupe has no cluster bus: see gossip-port, actor-port and peer-port", []parameter{
		{name: "cluster-port", kind: anyPort, defaultValue: "0", immutable: true},
		{name: "cluster-announce-bus-port", kind: anyPort, defaultValue: "0"},
		{name: "cluster-link-sendbuf-limit", kind: anyBytes, defaultValue: "0"},
	}),
	unsupported("Troupe moves whole shards with its own protocol", []parameter{
		{name: "cluster-slot-migration-handoff-max-lag-bytes", kind: anyBytes, defaultValue: "1048576"},
		{name: "cluster-slot-migration-write-pause-timeout", kind: anyLong, defaultValue: "10000"},
	}),
	unsupported("CLUSTER SLOT-STATS counts only keys; `troupe top` shows the load of shards and keys", []parameter{
		{name: "cluster-slot-stats-enabled", kind: plainText{}, defaultValue: "no"},
	}),
	unsupported("commands may use keys in any slots", []parameter{
		{name: "cluster-compatibility-sample-ratio", kind: anyInt, defaultValue: "0"},
	}),
	unsupported("a node's name is set with --name", []parameter{
		{name: "cluster-announce-human-nodename", kind: plainText{}},
	}),
	unsupported("strings are always compared byte by byte", []parameter{
		{name: "locale-collate", kind: plainText{}},
	}),
	unsupported("INFO keysizes counts elements and string lengths, but not memory", []parameter{
		{name: "key-memory-histograms", kind: boolean{}, defaultValue: "no"},
	}),
	unsupported("it tunes the threads of Redis's vector sets", []parameter{
		{name: "vset-force-single-threaded-execution", kind: boolean{}, defaultValue: "no"},
	}),
	unsupported("it tunes the event loop of Redis", []parameter{
		{name: "lookahead", kind: anyInt, defaultValue: "16"},
		{name: "max-new-connections-per-cycle", kind: anyInt, defaultValue: "10"},
		{name: "max-new-tls-connections-per-cycle", kind: anyInt, defaultValue: "1"},
	}),
	unsupported("a node stores its cluster state in dir", []parameter{
		{name: "cluster-config-file", kind: plainText{}, defaultValue: "nodes.conf", immutable: true},
	}),
	unsupported("a replica is always promoted when its primary fails; see failover-timeout", []parameter{
		{name: "cluster-node-timeout", kind: anyLong, defaultValue: "15000"},
		{name: "cluster-replica-no-failover", alias: "cluster-slave-no-failover", kind: boolean{}, defaultValue: "no",
			unsafeValue: "yes"},
		{name: "cluster-replica-validity-factor", alias: "cluster-slave-validity-factor", kind: anyInt,
			defaultValue: "10"},
		{name: "cluster-migration-barrier", kind: anyInt, defaultValue: "1"},
		{name: "cluster-allow-replica-migration", kind: boolean{}, defaultValue: "yes"},
	}),
)

func unsupported(reason string, list []parameter) []parameter {
	for i := range list {
		list[i].scope, list[i].fixedReason, list[i].noEffectReason = scopeNode, reason, reason
	}
	return list
}
