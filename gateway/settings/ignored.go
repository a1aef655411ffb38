package settings

import "slices"

// ignored has the parameters of Redis that have no meaning here. CONFIG GET shows them, CONFIG SET refuses another value with the
// reason, and a node that is started with one says that it has no effect.
var ignored = slices.Concat(
	because("the process keeps its name, and shows no logo", []parameter{
		{name: "always-show-logo", kind: toggle{}, start: "no", immutable: true},
		{name: "set-proc-title", kind: toggle{}, start: "yes", immutable: true},
		{name: "proc-title-template", kind: words{}, start: "{title} {listen-addr} {server-mode}"},
	}),
	because("a node always tells systemd how it is, if that has started it", []parameter{
		{name: "supervised", kind: choice{"upstart", "systemd", "auto", "no"}, start: "no", immutable: true},
	}),
	because("that is left to the service manager: see OOMScoreAdjust and CPUAffinity of systemd", []parameter{
		{name: "oom-score-adj", kind: choice{"no", "yes", "relative", "absolute"}, start: "no"},
		{name: "oom-score-adj-values", kind: words{}, start: "0 200 800"},
		{name: "server_cpulist", kind: words{}, immutable: true},
		{name: "bio_cpulist", kind: words{}, immutable: true},
		{name: "aof_rewrite_cpulist", kind: words{}, immutable: true},
		{name: "bgsave_cpulist", kind: words{}, immutable: true},
	}),
	because("a node never forks, so huge pages only make it faster", []parameter{
		{name: "disable-thp", kind: toggle{}, start: "yes", immutable: true},
	}),
	because("each event loop reads for its own clients", []parameter{
		{name: "io-threads-do-reads", kind: toggle{}, start: "no", immutable: true},
	}),
	because("the system chooses how connections to others are routed", []parameter{
		{name: "bind-source-addr", kind: words{}},
		{name: "socket-mark-id", kind: anyLong, start: "0", immutable: true},
	}),
	because("it is about Redis's own checks and crash reports", []parameter{
		{name: "crash-log-enabled", kind: toggle{}, start: "yes"},
		{name: "crash-memcheck-enabled", kind: toggle{}, start: "yes"},
		{name: "ignore-warnings", kind: words{}},
	}),
	because("it is for Redis's own tests", []parameter{
		{name: "key-load-delay", kind: anyInt, start: "0", hidden: true},
		{name: "rdb-key-save-delay", kind: anyInt, start: "0", hidden: true},
		{name: "watchdog-period", kind: anyInt, start: "0", hidden: true},
		{name: "use-exit-on-panic", kind: toggle{}, start: "no", hidden: true},
		{name: "loading-process-events-interval-bytes", kind: anyInt, start: "2097152", hidden: true},
	}),
	because("this version has no jemalloc, and does not defragment memory", []parameter{
		{name: "activedefrag", kind: toggle{}, start: "no"},
		{name: "jemalloc-bg-thread", kind: toggle{}, start: "yes"},
		{name: "active-defrag-cycle-min", kind: anyInt, start: "1"},
		{name: "active-defrag-cycle-max", kind: anyInt, start: "25"},
		{name: "active-defrag-threshold-lower", kind: anyInt, start: "10"},
		{name: "active-defrag-threshold-upper", kind: anyInt, start: "100"},
		{name: "active-defrag-max-scan-fields", kind: anyLong, start: "1000"},
		{name: "active-defrag-ignore-bytes", kind: anyBytes, start: "104857600"},
	}),
	because("the shards' cycle runs 10 times a second", []parameter{
		{name: "hz", kind: anyInt, start: "10"},
	}),
	because("the log in dir has a format of its own", []parameter{
		{name: "aof-timestamp-enabled", kind: toggle{}, start: "no"},
		{name: "aof-disable-auto-gc", kind: toggle{}, start: "no"},
	}),
	because("files always have a checksum", []parameter{
		{name: "rdbchecksum", kind: toggle{}, start: "yes", immutable: true},
	}),
	because("a node that ends takes as long as handing its shards over does", []parameter{
		{name: "shutdown-timeout", kind: anyInt, start: "10"},
	}),
	because("no node can load modules", []parameter{
		{name: "enable-module-command", kind: choice{"no", "yes", "local"}, start: "no", immutable: true},
	}),
	because("dir and dbfilename never change while a node runs", []parameter{
		{name: "enable-protected-configs", kind: choice{"no", "yes", "local"}, start: "no", immutable: true},
	}),
	because("the backlog is as long as the system allows (net.core.somaxconn)", []parameter{
		{name: "tcp-backlog", kind: anyInt, start: "511", immutable: true},
	}),
	because("nodes keep copies of each other by themselves: see the setting copies", []parameter{
		{name: "rdb-del-sync-files", kind: toggle{}, start: "no"},
		{name: "repl-disable-tcp-nodelay", kind: toggle{}, start: "no"},
		{name: "repl-diskless-load", kind: choice{"disabled", "on-empty-db", "swapdb"}, start: "disabled"},
		{name: "repl-diskless-sync-max-replicas", kind: anyInt, start: "0"},
		{name: "replica-lazy-flush", alias: "slave-lazy-flush", kind: toggle{}, start: "no"},
		{name: "replica-ignore-maxmemory", alias: "slave-ignore-maxmemory", kind: toggle{}, start: "yes"},
		{name: "replica-ignore-disk-write-errors", kind: toggle{}, start: "no"},
		{name: "replica-announced", kind: toggle{}, start: "yes"},
		{name: "replica-priority", alias: "slave-priority", kind: anyInt, start: "100"},
		{name: "propagation-error-behavior", kind: choice{"ignore", "panic", "panic-on-replicas"}, start: "ignore"},
	}),
	because("nodes have no cluster bus: see gossip-port, actor-port and stream-port", []parameter{
		{name: "cluster-port", kind: anyPort, start: "0", immutable: true},
		{name: "cluster-announce-bus-port", kind: anyPort, start: "0"},
		{name: "cluster-link-sendbuf-limit", kind: anyBytes, start: "0"},
	}),
	because("a node keeps its place in the cluster in dir", []parameter{
		{name: "cluster-config-file", kind: words{}, start: "nodes.conf", immutable: true},
	}),
	because("a copy takes over about three seconds after its node is lost", []parameter{
		{name: "cluster-node-timeout", kind: anyLong, start: "15000"},
		{name: "cluster-replica-no-failover", alias: "cluster-slave-no-failover", kind: toggle{}, start: "no"},
		{name: "cluster-replica-validity-factor", alias: "cluster-slave-validity-factor", kind: anyInt, start: "10"},
		{name: "cluster-migration-barrier", kind: anyInt, start: "1"},
		{name: "cluster-allow-replica-migration", kind: toggle{}, start: "yes"},
	}),
	because("a shard is served whenever its node is in touch with most of the cluster, and only then", []parameter{
		{name: "cluster-require-full-coverage", kind: toggle{}, start: "no"},
		{name: "cluster-allow-reads-when-down", kind: toggle{}, start: "no"},
		{name: "cluster-allow-pubsubshard-when-down", kind: toggle{}, start: "yes"},
	}),
)

func because(reason string, list []parameter) []parameter {
	for i := range list {
		list[i].scope, list[i].only, list[i].kept = node, reason, reason
	}
	return list
}
