package settings

import (
	"math"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// parameter is one setting.
type parameter struct {
	name, alias string
	kind        kind
	start       string // where the node is not started with another
	immutable   bool   // CONFIG SET refuses it, as Redis's does
	scope       scope
	// only, if not empty, is why CONFIG SET takes no value but the present one.
	only string
	// kept, if not empty, is why a value is taken although nothing obeys it: it would change
	// nothing either in a Redis that is as this node is, without files, replicas or eviction.
	kept string
	// internal: no client sees or sets it.
	internal bool
	// hidden: CONFIG GET shows it only when it is asked for by its name.
	hidden bool
}

// scope is where a value holds that CONFIG SET gives a parameter.
type scope uint8

const (
	// cluster: on all nodes, also those that come later; on each for itself, where it
	// is a bound of memory or clients. The catalog has it.
	cluster scope = iota
	// node: on the node that is asked, until it ends.
	node
)

// Reasons that several parameters share.
const (
	inMemory    = "this version holds data in memory only"
	noFiles     = "it is about how Redis writes and reads its files"
	ownSnapshot = "each replica gets a snapshot of its own at once, through a temporary file"
	freesLazy   = "values are always freed in small pieces, whatever it says"
	fixedPort   = "the address cannot change while the node runs"
	databases   = "there are always 16 databases"
	protected   = "can't set protected config"
)

// Names of settings that nodes tell each other.
const (
	SnapshotLineage = "snapshot-lineage" // the snapshots that the cluster's data descends from
	LastSave        = "last-save"        // as Saved.String writes it
)

// DefaultStallTimeout is the default of stall-timeout, in seconds. It is far longer than any ordinary command blocks a
// loop or shard, even on an overloaded machine, because a needless failover restarts the node.
const DefaultStallTimeout = 20

// CatalogOnly names the settings that only the catalog obeys. A value given at start-up has an effect only on the node
// that bootstraps the cluster.
var CatalogOnly = []string{"replace-after", "rebalance-min-ops"}

// Defaults returns pairs of name and default value for the named settings.
func Defaults(names []string) (pairs []string) {
	for i := range table {
		if p := &table[i]; slices.Contains(names, p.name) {
			pairs = append(pairs, p.name, p.start)
		}
	}
	return pairs
}

var (
	anyInt   = integer{min: 0, max: math.MaxInt32}
	anyPort  = integer{min: 0, max: 65535}
	anyLong  = integer{min: 0, max: math.MaxInt64}
	anyBytes = integer{min: 0, max: math.MaxInt64, memory: true}
)

// table is every parameter there is. Those of a node, its addresses, threads and log,
// say so; all others are the cluster's.
var table = slices.Concat([]parameter{
	// Who may connect, and how much each may take.
	{name: "bind", scope: node, kind: words{}, start: "127.0.0.1", only: fixedPort},
	{name: "port", scope: node, kind: integer{min: 0, max: 65535}, start: "6379", only: "Unable to listen on this port: " + fixedPort},
	{name: "slots-port", scope: node, kind: integer{min: 0, max: 65535}, start: "0", only: fixedPort},
	{name: "protected-mode", kind: toggle{}, start: "yes"},
	{name: "requirepass", kind: words{}},
	{name: superseded, kind: words{}, internal: true},
	{name: catalog.UsersSetting, kind: words{}, internal: true},
	{name: "aclfile", scope: node, kind: words{}, immutable: true},
	{name: "acl-pubsub-default", kind: choice{"allchannels", "resetchannels"}, start: "resetchannels"},
	{name: "acllog-max-len", kind: anyLong, start: "128"},
	{name: "auth-max-failures", kind: integer{max: 1000}, start: "30"}, // different wrong passwords a minute, by address and node; 0: any number
	{name: "auth-timeout", kind: anyInt, start: "30"},                  // seconds that a client has to authenticate; 0: no limit
	{name: "alert-webhook", kind: words{}},                             // gets a POST with JSON when something needs a person, see gateway/console
	{name: "alert-silence", kind: words{}},                             // name:unix-time of alerts that nobody is told of until then, with blanks
	{name: "maxclients", kind: integer{min: 1, max: math.MaxUint32}, start: "10000"},
	{name: "timeout", kind: anyInt, start: "0"},
	{name: "tcp-keepalive", kind: anyInt, start: "300"},
	{name: "client-output-buffer-limit", kind: outputLimits{},
		start: "normal 0 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60"},
	{name: "client-query-buffer-limit", kind: integer{min: 1 << 20, max: math.MaxInt64, memory: true}, start: "1073741824"},
	{name: "proto-max-bulk-len", kind: integer{min: 1 << 20, max: math.MaxInt64, memory: true}, start: "536870912"},
	{name: "proto-max-reply-len", kind: anyBytes, start: "0"}, // 0: derived from maxmemory, see Store.maxReply
	{name: "enable-debug-command", scope: node, kind: choice{"no", "yes", "local"}, start: "no", immutable: true},
	{name: "unixsocket", scope: node, kind: words{}, immutable: true},
	{name: "unixsocketperm", scope: node, kind: fileMode{}, start: "0", immutable: true},

	// The node.
	{name: "databases", kind: integer{min: 1, max: 16}, start: "16", immutable: true, only: databases, kept: databases},
	{name: "loglevel", scope: node, kind: levelWords(), start: "notice"},
	{name: "io-threads", scope: node, kind: integer{min: 1, max: 1024}, start: "1", immutable: true},
	{name: "cluster-enabled", scope: node, kind: toggle{}, start: "no", immutable: true},
	{name: "replicaof", alias: "slaveof", kind: words{}, immutable: true},
	{name: ConfigFile, scope: node, kind: words{}, internal: true},
	{name: SecretsInFiles, scope: node, kind: words{}, internal: true},
	{name: "daemonize", scope: node, kind: toggle{}, start: "no", immutable: true},
	{name: "pidfile", scope: node, kind: words{}, immutable: true},
	{name: "logfile", scope: node, kind: words{}, immutable: true},
	{name: "log-format", scope: node, kind: choice{"text", "json"}, start: "text", only: "the log keeps its form while the node runs"},
	{name: "syslog-enabled", scope: node, kind: toggle{}, start: "no", immutable: true},
	{name: "syslog-ident", scope: node, kind: words{}, start: "redis", immutable: true},
	{name: "syslog-facility", scope: node, kind: choice{"user", "local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7"}, start: "local0", immutable: true},
	{name: "shutdown-on-sigint", kind: shutdownWords{}, start: "default"},
	{name: "shutdown-on-sigterm", kind: shutdownWords{}, start: "default"},
	{name: "tracking-table-max-keys", kind: anyLong, start: "1000000"},
	{name: "busy-reply-threshold", alias: "lua-time-limit", kind: anyLong, start: "5000"},
	{name: "notify-keyspace-events", kind: events{}},
	{name: "dynamic-hz", kind: toggle{}, start: "yes", kept: "the shards' cycle does more work by itself where there is more"},
	{name: "activerehashing", kind: toggle{}, start: "yes", kept: "tables grow a little with each insertion, never in the background"},
	{name: "active-expire-effort", kind: integer{min: 1, max: 10}, start: "1", kept: "a hint on how soon expired keys free their memory"},

	// Where clients are told that the node is.
	{name: "cluster-announce-ip", scope: node, kind: hostName{catalog.MaxText}, only: fixedPort},
	{name: "cluster-announce-hostname", scope: node, kind: hostName{catalog.MaxHost}, only: fixedPort},
	{name: "cluster-announce-port", scope: node, kind: anyPort, start: "0", only: fixedPort},
	{name: "cluster-announce-tls-port", scope: node, kind: anyPort, start: "0", only: fixedPort},
	{name: "replica-announce-ip", scope: node, kind: hostName{catalog.MaxText}, alias: "slave-announce-ip", only: fixedPort},
	{name: "replica-announce-port", scope: node, kind: anyPort, start: "0", alias: "slave-announce-port", only: fixedPort},
	{name: "cluster-preferred-endpoint-type", kind: choice{"ip", "hostname", "unknown-endpoint"}, start: "ip"},
	{name: "sentinel-master-name", kind: words{}, start: "mymaster"},

	// Encodings.
	{name: "hash-max-listpack-entries", alias: "hash-max-ziplist-entries", kind: anyLong, start: "512"},
	{name: "hash-max-listpack-value", alias: "hash-max-ziplist-value", kind: anyBytes, start: "64"},
	{name: "list-max-listpack-size", alias: "list-max-ziplist-size", kind: integer{min: math.MinInt32, max: math.MaxInt32}, start: "-2"},
	{name: "list-compress-depth", kind: anyInt, start: "0", kept: "a hint on memory: lists are not compressed"},
	{name: "set-max-intset-entries", kind: anyLong, start: "512"},
	{name: "zset-max-listpack-entries", alias: "zset-max-ziplist-entries", kind: anyLong, start: "128"},
	{name: "zset-max-listpack-value", alias: "zset-max-ziplist-value", kind: anyBytes, start: "64"},
	{name: "stream-node-max-bytes", kind: anyBytes, start: "4096"},
	{name: "stream-node-max-entries", kind: anyLong, start: "100"},
	{name: "hll-sparse-max-bytes", kind: anyBytes, start: "3000"},

	// Memory.
	{name: "maxmemory", kind: anyBytes, start: "0"},
	{name: "maxmemory-policy", kind: choice{"volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl",
		"allkeys-lru", "allkeys-lfu", "allkeys-random", "noeviction"}, start: "noeviction"},
	{name: "maxmemory-samples", kind: integer{min: 1, max: math.MaxInt32}, start: "5"},
	{name: "maxmemory-eviction-tenacity", kind: integer{min: 0, max: 100}, start: "10"},
	{name: "maxmemory-clients", kind: share{}, start: "0"},
	{name: "lfu-log-factor", kind: anyInt, start: "10"},
	{name: "lfu-decay-time", kind: anyInt, start: "1"},
	{name: "lazyfree-lazy-eviction", kind: toggle{}, start: "no", kept: freesLazy},
	{name: "lazyfree-lazy-expire", kind: toggle{}, start: "no", kept: freesLazy},
	{name: "lazyfree-lazy-server-del", kind: toggle{}, start: "no", kept: freesLazy},
	{name: "lazyfree-lazy-user-del", kind: toggle{}, start: "no", kept: freesLazy},
	{name: "lazyfree-lazy-user-flush", kind: toggle{}, start: "no", kept: freesLazy},

	// Persistence.
	{name: SnapshotLineage, kind: words{}, internal: true},
	{name: LastSave, kind: words{}, internal: true},
	{name: "save", kind: savePoints{}},
	{name: "dir", scope: node, kind: words{}, only: protected},
	{name: "dbfilename", scope: node, kind: fileName{}, start: "dump.rdb", only: protected},
	{name: "appendonly", scope: node, kind: toggle{}, start: "no", only: "restart the node with --appendonly yes or no"},
	{name: "appendfilename", scope: node, kind: fileName{}, start: "appendonly.aof", immutable: true}, // where a Redis has left its log
	{name: "appenddirname", scope: node, kind: fileName{}, start: "appendonlydir", immutable: true},
	{name: "appendfsync", kind: choice{"everysec", "always", "no"}, start: "everysec"},
	{name: "no-appendfsync-on-rewrite", kind: toggle{}, start: "no", kept: noFiles},
	{name: "auto-aof-rewrite-percentage", kind: anyInt, start: "100"},
	{name: "auto-aof-rewrite-min-size", kind: anyBytes, start: "67108864"},
	{name: "aof-use-rdb-preamble", kind: toggle{}, start: "yes", kept: noFiles},
	{name: "aof-load-truncated", kind: toggle{}, start: "yes", kept: noFiles},
	{name: "aof-rewrite-incremental-fsync", kind: toggle{}, start: "yes", kept: noFiles},
	{name: "rdb-save-incremental-fsync", kind: toggle{}, start: "yes", kept: noFiles},
	{name: "rdbcompression", kind: toggle{}, start: "yes"},
	{name: "stop-writes-on-bgsave-error", kind: toggle{}, start: "yes"},
	{name: "sanitize-dump-payload", kind: choice{"no", "yes", "clients"}, start: "no", kept: "payloads and files are always checked, whatever it says"},

	// Replication. Where there are too few copies a demand for some stops all writes, as in Redis.
	{name: "copies", kind: integer{min: 1, max: directory.MaxReplicationFactor}, start: strconv.Itoa(directory.DefaultReplicationFactor)},
	{name: "replace-after", kind: integer{max: math.MaxInt32}, start: strconv.Itoa(directory.DefaultReplaceAfter)},
	// The seconds for which an event loop or shard may be blocked before its node fails over; 0 means never.
	{name: "stall-timeout", kind: integer{max: math.MaxInt32}, start: strconv.Itoa(DefaultStallTimeout)},
	{name: "rebalance-min-ops", kind: anyLong, start: strconv.Itoa(directory.DefaultRebalanceOps)}, // 0: no shard moves for its commands
	{name: "min-replicas-to-write", alias: "min-slaves-to-write", kind: anyInt, start: "0"},
	{name: "min-replicas-max-lag", alias: "min-slaves-max-lag", kind: anyInt, start: "10"},
	{name: Master, kind: words{}, internal: true},
	{name: MasterState, kind: words{}, internal: true},
	{name: "masterauth", kind: words{}},
	{name: "masteruser", kind: words{}},
	{name: "replica-serve-stale-data", alias: "slave-serve-stale-data", kind: toggle{}, start: "yes"},
	{name: "replica-read-only", alias: "slave-read-only", kind: toggle{}, start: "yes"},
	{name: "repl-backlog-size", kind: integer{min: 1, max: math.MaxInt64, memory: true}, start: "1048576",
		kept: "the backlog of a replica is all that it has not acknowledged, up to client-output-buffer-limit"},
	{name: "repl-backlog-ttl", kind: anyLong, start: "3600"},
	{name: "repl-diskless-sync", kind: toggle{}, start: "yes", kept: ownSnapshot},
	{name: "repl-diskless-sync-delay", kind: anyInt, start: "5", kept: ownSnapshot},
	{name: "repl-ping-replica-period", alias: "repl-ping-slave-period", kind: integer{min: 1, max: math.MaxInt32}, start: "10"},
	{name: "repl-timeout", kind: integer{min: 1, max: math.MaxInt32}, start: "60"},

	// Logs and monitors.
	{name: "slowlog-log-slower-than", kind: integer{min: -1, max: math.MaxInt64}, start: "10000"},
	{name: "slowlog-max-len", kind: anyLong, start: "128"},
	{name: "latency-monitor-threshold", kind: anyLong, start: "0"},
	{name: "latency-tracking", kind: toggle{}, start: "yes"},
	{name: "latency-tracking-info-percentiles", kind: percentiles{}, start: "50 99 99.9"},
}, tlsTable, ignored)
