package config

import (
	"math"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// parameter defines one setting.
type parameter struct {
	name, alias  string
	kind         kind
	defaultValue string // used unless another value is given at startup
	immutable    bool   // CONFIG SET rejects it, as in Redis
	scope        scope
	// fixedReason, if not empty, explains why CONFIG SET accepts only the current value.
	fixedReason string
	// noEffectReason, if not empty, explains why the parameter has no effect. Its value is accepted anyway, because it
	// would have no effect on a comparable Redis server either.
	noEffectReason string
	// internal parameters cannot be read or set by clients.
	internal bool
	// hidden parameters are returned by CONFIG GET only when they are requested by exact name.
	hidden bool
}

// scope determines where a value set by CONFIG SET applies.
type scope uint8

const (
	// scopeCluster values are stored in the catalog and apply to all nodes, including nodes that join later. Limits on
	// memory or clients apply to each node separately.
	scopeCluster scope = iota
	// scopeNode values apply to the node that received the command, until it stops.
	scopeNode
)

// These reasons are shared by several parameters.
const (
	reasonRedisFiles            = "it applies only to the way Redis writes and reads its files"
	reasonPerDownstreamSnapshot = "each downstream server immediately gets its own snapshot, through a temporary file"
	reasonLazyFree              = "values are always freed incrementally"
	reasonFixedAddress          = "the address cannot change while the node is running"
	reasonDatabases             = "there are always 16 databases"
	reasonProtected             = "can't set protected config"
)

// These internal settings are used to share state between nodes.
const (
	SnapshotLineage = "snapshot-lineage" // the snapshots that the cluster's data descends from
	LastSave        = "last-save"        // in the format of SaveRecord.String
)

// DefaultStallTimeout is the default of stall-timeout, in seconds. It is far longer than any ordinary command blocks an
// event loop or shard, even on an overloaded machine, because an unnecessary failover restarts the node.
const DefaultStallTimeout = 20

// CatalogOnly lists the settings that only the catalog uses. A value given at startup takes effect only on the node
// that bootstraps the cluster.
var CatalogOnly = []string{"replace-after", "rebalance-min-ops"}

// Defaults returns pairs of name and default value for the named settings.
func Defaults(names []string) (pairs []string) {
	for i := range parameters {
		if p := &parameters[i]; slices.Contains(names, p.name) {
			pairs = append(pairs, p.name, p.defaultValue)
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

// parameters lists every parameter. Node-local ones, such as addresses, threads and logging, are marked with scopeNode,
// and all others are cluster-wide.
var parameters = slices.Concat([]parameter{
	// Access control and per-client limits.
	{name: "bind", scope: scopeNode, kind: plainText{}, defaultValue: "127.0.0.1", fixedReason: reasonFixedAddress},
	{name: "port", scope: scopeNode, kind: integer{min: 0, max: 65535}, defaultValue: "6379",
		fixedReason: "Unable to listen on this port: " + reasonFixedAddress},
	{name: "cluster-mode-port", scope: scopeNode, kind: integer{min: 0, max: 65535}, defaultValue: "0",
		fixedReason: reasonFixedAddress},
	{name: "protected-mode", kind: boolean{}, defaultValue: "yes"},
	{name: "requirepass", kind: plainText{}},
	{name: requirepassSuperseded, kind: plainText{}, internal: true},
	{name: catalog.UsersSetting, kind: plainText{}, internal: true},
	{name: "aclfile", scope: scopeNode, kind: plainText{}, immutable: true},
	{name: "acl-pubsub-default", kind: enum{"allchannels", "resetchannels"}, defaultValue: "resetchannels"},
	{name: "acllog-max-len", kind: anyLong, defaultValue: "128"},
	// Distinct wrong passwords per minute, per address and node; 0 means no limit.
	{name: "auth-max-failures", kind: integer{max: 1000}, defaultValue: "30"},
	// Seconds within which a client must authenticate; 0 means no limit.
	{name: "auth-timeout", kind: anyInt, defaultValue: "30"},
	// URL that receives alerts as JSON POST requests; see gateway/admin/console.
	{name: "alert-webhook", kind: plainText{}},
	// Space-separated name:unix-time pairs of alerts that are silenced until that time.
	{name: "alert-silence", kind: plainText{}},
	{name: "maxclients", kind: integer{min: 1, max: math.MaxUint32}, defaultValue: "10000"},
	{name: "timeout", kind: anyInt, defaultValue: "0"},
	{name: "tcp-keepalive", kind: anyInt, defaultValue: "300"},
	{name: "client-output-buffer-limit", kind: outputLimits{},
		defaultValue: "normal 0 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60"},
	{name: "client-query-buffer-limit", kind: integer{min: 1 << 20, max: math.MaxInt64, memory: true},
		defaultValue: "1073741824"},
	{name: "proto-max-bulk-len", kind: integer{min: 1 << 20, max: math.MaxInt64, memory: true},
		defaultValue: "536870912"},
	{name: "proto-max-reply-len", kind: anyBytes, defaultValue: "0"}, // 0 derives it from maxmemory; see Store.maxReply
	{name: "enable-debug-command", scope: scopeNode, kind: enum{"no", "yes", "local"}, defaultValue: "no",
		immutable: true},
	{name: "unixsocket", scope: scopeNode, kind: plainText{}, immutable: true},
	{name: "unixsocketperm", scope: scopeNode, kind: fileMode{}, defaultValue: "0", immutable: true},

	// General node settings.
	{name: "databases", kind: integer{min: 1, max: 16}, defaultValue: "16", immutable: true,
		fixedReason: reasonDatabases, noEffectReason: reasonDatabases},
	{name: "loglevel", scope: scopeNode, kind: levelNames(), defaultValue: "notice"},
	{name: "io-threads", scope: scopeNode, kind: integer{min: 1, max: 1024}, defaultValue: "1", immutable: true},
	{name: "cluster-enabled", scope: scopeNode, kind: boolean{}, defaultValue: "no", immutable: true},
	{name: "replicaof", alias: "slaveof", kind: plainText{}, immutable: true},
	{name: ConfigFile, scope: scopeNode, kind: plainText{}, internal: true},
	{name: SecretsInFiles, scope: scopeNode, kind: plainText{}, internal: true},
	{name: "daemonize", scope: scopeNode, kind: boolean{}, defaultValue: "no", immutable: true},
	{name: "pidfile", scope: scopeNode, kind: plainText{}, immutable: true},
	{name: "logfile", scope: scopeNode, kind: plainText{}, immutable: true},
	{name: "log-format", scope: scopeNode, kind: enum{"text", "json"}, defaultValue: "text",
		fixedReason: "the log format cannot change while the node is running"},
	{name: "syslog-enabled", scope: scopeNode, kind: boolean{}, defaultValue: "no", immutable: true},
	{name: "syslog-ident", scope: scopeNode, kind: plainText{}, defaultValue: "redis", immutable: true},
	{name: "syslog-facility", scope: scopeNode, kind: enum{"user", "local0", "local1", "local2", "local3", "local4",
		"local5", "local6", "local7"}, defaultValue: "local0", immutable: true},
	{name: "shutdown-on-sigint", kind: shutdownFlags{}, defaultValue: "default"},
	{name: "shutdown-on-sigterm", kind: shutdownFlags{}, defaultValue: "default"},
	{name: "tracking-table-max-keys", kind: anyLong, defaultValue: "1000000"},
	{name: "busy-reply-threshold", alias: "lua-time-limit", kind: anyLong, defaultValue: "5000"},
	{name: "notify-keyspace-events", kind: keyspaceEvents{}},
	{name: "dynamic-hz", kind: boolean{}, defaultValue: "yes",
		noEffectReason: "background work always adapts to the load"},
	{name: "activerehashing", kind: boolean{}, defaultValue: "yes",
		noEffectReason: "tables grow incrementally on insertion, never in the background"},
	{name: "active-expire-effort", kind: integer{min: 1, max: 10}, defaultValue: "1",
		noEffectReason: "it is only a hint about how quickly expired keys are freed"},

	// Addresses advertised to clients.
	{name: "cluster-announce-ip", scope: scopeNode, kind: hostName{catalog.MaxText}, fixedReason: reasonFixedAddress},
	{name: "cluster-announce-hostname", scope: scopeNode, kind: hostName{catalog.MaxHost},
		fixedReason: reasonFixedAddress},
	{name: "cluster-announce-port", scope: scopeNode, kind: anyPort, defaultValue: "0",
		fixedReason: reasonFixedAddress},
	{name: "cluster-announce-tls-port", scope: scopeNode, kind: anyPort, defaultValue: "0",
		fixedReason: reasonFixedAddress},
	{name: "replica-announce-ip", scope: scopeNode, kind: hostName{catalog.MaxText}, alias: "slave-announce-ip",
		fixedReason: reasonFixedAddress},
	{name: "replica-announce-port", scope: scopeNode, kind: anyPort, defaultValue: "0", alias: "slave-announce-port",
		fixedReason: reasonFixedAddress},
	{name: "cluster-preferred-endpoint-type", kind: enum{"ip", "hostname", "unknown-endpoint"}, defaultValue: "ip"},
	{name: "sentinel-master-name", kind: plainText{}, defaultValue: "mymaster"},

	// Encodings.
	{name: "hash-max-listpack-entries", alias: "hash-max-ziplist-entries", kind: anyLong, defaultValue: "512"},
	{name: "hash-max-listpack-value", alias: "hash-max-ziplist-value", kind: anyBytes, defaultValue: "64"},
	{name: "list-max-listpack-size", alias: "list-max-ziplist-size",
		kind: integer{min: math.MinInt32, max: math.MaxInt32}, defaultValue: "-2"},
	{name: "list-compress-depth", kind: anyInt, defaultValue: "0", noEffectReason: "lists are never compressed"},
	{name: "set-max-intset-entries", kind: anyLong, defaultValue: "512"},
	{name: "zset-max-listpack-entries", alias: "zset-max-ziplist-entries", kind: anyLong, defaultValue: "128"},
	{name: "zset-max-listpack-value", alias: "zset-max-ziplist-value", kind: anyBytes, defaultValue: "64"},
	{name: "stream-node-max-bytes", kind: anyBytes, defaultValue: "4096"},
	{name: "stream-node-max-entries", kind: anyLong, defaultValue: "100"},
	{name: "hll-sparse-max-bytes", kind: anyBytes, defaultValue: "3000"},

	// Memory.
	{name: "maxmemory", kind: anyBytes, defaultValue: "0"},
	{name: "maxmemory-policy", kind: enum{"volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl",
		"allkeys-lru", "allkeys-lfu", "allkeys-random", "noeviction"}, defaultValue: "noeviction"},
	{name: "maxmemory-samples", kind: integer{min: 1, max: math.MaxInt32}, defaultValue: "5"},
	{name: "maxmemory-eviction-tenacity", kind: integer{min: 0, max: 100}, defaultValue: "10"},
	{name: "maxmemory-clients", kind: bytesOrPercent{}, defaultValue: "0"},
	{name: "lfu-log-factor", kind: anyInt, defaultValue: "10"},
	{name: "lfu-decay-time", kind: anyInt, defaultValue: "1"},
	{name: "lazyfree-lazy-eviction", kind: boolean{}, defaultValue: "no", noEffectReason: reasonLazyFree},
	{name: "lazyfree-lazy-expire", kind: boolean{}, defaultValue: "no", noEffectReason: reasonLazyFree},
	{name: "lazyfree-lazy-server-del", kind: boolean{}, defaultValue: "no", noEffectReason: reasonLazyFree},
	{name: "lazyfree-lazy-user-del", kind: boolean{}, defaultValue: "no", noEffectReason: reasonLazyFree},
	{name: "lazyfree-lazy-user-flush", kind: boolean{}, defaultValue: "no", noEffectReason: reasonLazyFree},

	// Persistence.
	{name: SnapshotLineage, kind: plainText{}, internal: true},
	{name: LastSave, kind: plainText{}, internal: true},
	{name: "save", kind: savePoints{}},
	{name: "dir", scope: scopeNode, kind: plainText{}, fixedReason: reasonProtected},
	{name: "dbfilename", scope: scopeNode, kind: fileName{}, defaultValue: "dump.rdb", fixedReason: reasonProtected},
	{name: "appendonly", scope: scopeNode, kind: boolean{}, defaultValue: "no",
		fixedReason: "restart the node with --appendonly yes or no"},
	// Locates an existing Redis AOF.
	{name: "appendfilename", scope: scopeNode, kind: fileName{}, defaultValue: "appendonly.aof", immutable: true},
	{name: "appenddirname", scope: scopeNode, kind: fileName{}, defaultValue: "appendonlydir", immutable: true},
	{name: "appendfsync", kind: enum{"everysec", "always", "no"}, defaultValue: "everysec"},
	{name: "no-appendfsync-on-rewrite", kind: boolean{}, defaultValue: "no", noEffectReason: reasonRedisFiles},
	{name: "auto-aof-rewrite-percentage", kind: anyInt, defaultValue: "100"},
	{name: "auto-aof-rewrite-min-size", kind: anyBytes, defaultValue: "67108864"},
	{name: "aof-use-rdb-preamble", kind: boolean{}, defaultValue: "yes", noEffectReason: reasonRedisFiles},
	{name: "aof-load-truncated", kind: boolean{}, defaultValue: "yes", noEffectReason: reasonRedisFiles},
	{name: "aof-rewrite-incremental-fsync", kind: boolean{}, defaultValue: "yes", noEffectReason: reasonRedisFiles},
	{name: "rdb-save-incremental-fsync", kind: boolean{}, defaultValue: "yes", noEffectReason: reasonRedisFiles},
	{name: "rdbcompression", kind: boolean{}, defaultValue: "yes"},
	{name: "stop-writes-on-bgsave-error", kind: boolean{}, defaultValue: "yes"},
	{name: "sanitize-dump-payload", kind: enum{"no", "yes", "clients"}, defaultValue: "no",
		noEffectReason: "payloads and files are always validated"},

	// Replication. As in Redis, all writes are rejected while there are fewer replicas than min-replicas-to-write.
	{name: "replication-factor", kind: integer{min: 1, max: topology.MaxReplicationFactor},
		defaultValue: strconv.Itoa(topology.DefaultReplicationFactor)},
	{name: "replace-after", kind: integer{max: math.MaxInt32},
		defaultValue: strconv.Itoa(topology.DefaultReplaceAfter)},
	// Seconds for which an event loop or shard may be blocked before its node fails over; 0 means never.
	{name: "stall-timeout", kind: integer{max: math.MaxInt32}, defaultValue: strconv.Itoa(DefaultStallTimeout)},
	// 0 disables rebalancing by command rate.
	{name: "rebalance-min-ops", kind: anyLong, defaultValue: strconv.Itoa(topology.DefaultRebalanceOps)},
	{name: "min-replicas-to-write", alias: "min-slaves-to-write", kind: anyInt, defaultValue: "0"},
	{name: "min-replicas-max-lag", alias: "min-slaves-max-lag", kind: anyInt, defaultValue: "10"},
	{name: Upstream, kind: plainText{}, internal: true},
	{name: UpstreamState, kind: plainText{}, internal: true},
	{name: "masterauth", kind: plainText{}},
	{name: "masteruser", kind: plainText{}},
	{name: "replica-serve-stale-data", alias: "slave-serve-stale-data", kind: boolean{}, defaultValue: "yes"},
	{name: "replica-read-only", alias: "slave-read-only", kind: boolean{}, defaultValue: "yes"},
	{name: "repl-backlog-size", kind: integer{min: 1, max: math.MaxInt64, memory: true}, defaultValue: "1048576",
		noEffectReason: "the backlog holds everything that a downstream server has not acknowledged, up to " +
			"client-output-buffer-limit"},
	{name: "repl-backlog-ttl", kind: anyLong, defaultValue: "3600"},
	{name: "repl-diskless-sync", kind: boolean{}, defaultValue: "yes", noEffectReason: reasonPerDownstreamSnapshot},
	{name: "repl-diskless-sync-delay", kind: anyInt, defaultValue: "5", noEffectReason: reasonPerDownstreamSnapshot},
	{name: "repl-ping-replica-period", alias: "repl-ping-slave-period", kind: integer{min: 1, max: math.MaxInt32},
		defaultValue: "10"},
	{name: "repl-timeout", kind: integer{min: 1, max: math.MaxInt32}, defaultValue: "60"},

	// Slow log and latency monitoring.
	{name: "slowlog-log-slower-than", kind: integer{min: -1, max: math.MaxInt64}, defaultValue: "10000"},
	{name: "slowlog-max-len", kind: anyLong, defaultValue: "128"},
	{name: "latency-monitor-threshold", kind: anyLong, defaultValue: "0"},
	{name: "latency-tracking", kind: boolean{}, defaultValue: "yes"},
	{name: "latency-tracking-info-percentiles", kind: percentiles{}, defaultValue: "50 99 99.9"},
}, tlsParameters, ignoredParameters)
