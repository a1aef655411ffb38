package config

import (
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/shard/data/jsondoc"
	"github.com/troupedb/troupe/shard/types/stream"
)

// parameter defines one setting.
type parameter struct {
	name, alias  string
	kind         kind
	defaultValue string // used unless a value is given at startup
	immutable    bool   // CONFIG SET rejects the parameter, as in Redis
	scope        scope
	// doc describes the parameter in one sentence for the configuration reference. It is required unless the parameter
	// is internal or has no effect.
	doc string
	// fixedReason, if not empty, explains why CONFIG SET accepts only the current value.
	fixedReason string
	// noEffectReason, if not empty, explains why the parameter has no effect. Unless fixedReason is also set, any value
	// is still accepted, because it would have no effect on a comparable Redis server either.
	noEffectReason string
	// unsafeValue, if not empty, is a value that promises a protection which Troupe does not give. A node refuses to
	// start with it, instead of reporting noEffectReason.
	unsafeValue string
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
	reasonArrays                = "arrays have one encoding, which suits both sparse and dense slices"
	reasonFixedAddress          = "the address cannot change while the node is running"
	reasonDatabases             = "there are always 16 databases"
	reasonProtected             = "can't set protected config"
)

// These internal settings are used to share state between nodes.
const (
	SnapshotLineage = "snapshot-lineage" // the snapshot history of the cluster's data; see dump.Lineage
	LastSave        = "last-save"        // in the format of SaveRecord.String
)

// DefaultStallTimeout is the default value of stall-timeout, in seconds. An unnecessary failover restarts the node, so
// the value is generous. No ordinary command blocks an event loop or shard for nearly this long, even on an overloaded
// host.
const DefaultStallTimeout = 20

// CatalogOnly lists the settings that only the catalog uses. A value given at startup takes effect only on the node
// that bootstraps the cluster.
var CatalogOnly = []string{
	"placement", "replica-spread", "replace-after", "rebalance-min-ops", "auto-split", "auto-split-size",
}

// Defaults returns the default values of the named settings, as alternating names and values.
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

// parameters lists every parameter. Node-local parameters, such as addresses, threads and logging, are marked with
// scopeNode. All others are cluster-wide.
var parameters = slices.Concat([]parameter{
	// Access control and per-client limits.
	{name: "bind", scope: scopeNode, kind: plainText{}, defaultValue: "127.0.0.1", fixedReason: reasonFixedAddress,
		doc: "The addresses on which the node listens."},
	{name: "port", scope: scopeNode, kind: integer{min: 0, max: 65535}, defaultValue: "6379",
		fixedReason: "Unable to listen on this port: " + reasonFixedAddress,
		doc:         "The port for standalone and Sentinel clients."},
	{name: "cluster-mode-port", scope: scopeNode, kind: integer{min: 0, max: 65535}, defaultValue: "0",
		fixedReason: reasonFixedAddress,
		doc:         "The port for cluster-mode clients."},
	{name: "protected-mode", kind: boolean{}, defaultValue: "yes",
		doc: "Whether to refuse clients from other machines while the default user has no password."},
	{name: "requirepass", kind: plainText{},
		doc: "The password of the default user."},
	{name: requirepassSuperseded, kind: plainText{}, internal: true},
	{name: catalog.UsersSetting, kind: plainText{}, internal: true},
	{name: AccessResets, kind: plainText{}, internal: true},
	{name: "aclfile", scope: scopeNode, kind: plainText{}, immutable: true,
		doc: "The file that the node reads users from at startup and on ACL LOAD, and writes on ACL SAVE."},
	{name: "acl-pubsub-default", kind: enum{"allchannels", "resetchannels"}, defaultValue: "resetchannels",
		doc: "Whether a new user may use every channel (allchannels) or none (resetchannels)."},
	{name: "acllog-max-len", kind: anyLong, defaultValue: "128",
		doc: "The number of ACL LOG entries that each node keeps."},
	{name: "auth-max-failures", kind: integer{max: 1000}, defaultValue: "30",
		doc: "The number of distinct wrong passwords that an address may try per minute on each node; 0 means no " +
			"limit."},
	{name: "auth-timeout", kind: anyInt, defaultValue: "30",
		doc: "Seconds within which a client must authenticate; 0 means no limit."},
	{name: "alert-webhook", kind: plainText{},
		doc: "The URL that receives a JSON POST request when an alert fires or resolves."},
	{name: "alert-silence", kind: plainText{},
		doc: "Space-separated name:unix-time pairs, each of which silences a warning until that time."},
	{name: "maxclients", kind: integer{min: 1, max: math.MaxUint32}, defaultValue: "10000",
		doc: "The maximum number of client connections on each node."},
	{name: "timeout", kind: anyInt, defaultValue: "0",
		doc: "Seconds after which an idle client is disconnected; 0 means never."},
	{name: "tcp-keepalive", kind: anyInt, defaultValue: "300",
		doc: "Seconds of silence after which a client connection is probed with TCP keepalives; 0 means never."},
	{name: "client-output-buffer-limit", kind: outputLimits{},
		defaultValue: "normal 0 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60",
		doc: "The unsent output at which a client is disconnected, as a class, a hard limit, a soft limit and the " +
			"seconds for which the soft limit may be exceeded; 0 means no limit."},
	{name: "client-query-buffer-limit", kind: integer{min: 1 << 20, max: math.MaxInt64, memory: true},
		defaultValue: "1073741824",
		doc:          "The maximum size in bytes of one command, and of the queued commands of a transaction."},
	{name: "pipeline-order", kind: enum{"relaxed", "strict"}, defaultValue: "relaxed",
		doc: "The order in which a connection's pipelined commands take effect. With relaxed, commands on one key " +
			"keep their order, and a list push, XADD or PUBLISH waits for earlier writes. With strict, all commands " +
			"keep their order, which costs a round trip whenever the next command goes to another node."},
	{name: "proto-max-bulk-len", kind: integer{min: 1 << 20, max: math.MaxInt64, memory: true},
		defaultValue: "536870912",
		doc:          "The maximum size of one argument or string value in bytes."},
	{name: "proto-max-reply-len", kind: anyBytes, defaultValue: "0",
		doc: "The maximum size of a reply in bytes; 0 derives it from maxmemory."},
	{name: "enable-debug-command", scope: scopeNode, kind: enum{"no", "yes", "local"}, defaultValue: "no",
		immutable: true,
		doc:       "Who may run DEBUG: nobody (no), any client (yes), or clients on the node's machine (local)."},
	{name: "unixsocket", scope: scopeNode, kind: plainText{}, immutable: true,
		doc: "The path of a Unix socket on which the node also accepts clients."},
	{name: "unixsocketperm", scope: scopeNode, kind: fileMode{}, defaultValue: "0", immutable: true,
		doc: "The octal permissions of the Unix socket; 0 leaves them to the umask."},

	// General node settings.
	{name: "databases", kind: integer{min: 1, max: 16}, defaultValue: "16", immutable: true,
		fixedReason: reasonDatabases, noEffectReason: reasonDatabases},
	{name: "loglevel", scope: scopeNode, kind: levelNames(), defaultValue: "warning",
		doc: "The lowest severity that is logged: debug, notice (or verbose, which is the same), warning or " +
			"nothing."},
	{name: "io-threads", scope: scopeNode, kind: integer{min: 1, max: 1024}, defaultValue: "1", immutable: true,
		doc: "The number of event loops; unless it is set, a node starts one for every two CPU cores."},
	{name: "cluster-enabled", scope: scopeNode, kind: boolean{}, defaultValue: "no", immutable: true,
		doc: "Whether the client port also presents the nodes as a Redis Cluster."},
	{name: "replicaof", alias: "slaveof", kind: plainText{}, immutable: true,
		doc: "The host and port of the source of a running import, which only the REPLICAOF command or troupe " +
			"import can start."},
	{name: ConfigFile, scope: scopeNode, kind: plainText{}, internal: true},
	{name: SecretsInFiles, scope: scopeNode, kind: plainText{}, internal: true},
	{name: "daemonize", scope: scopeNode, kind: boolean{}, defaultValue: "no", immutable: true,
		doc: "Whether the node detaches from its terminal and runs in the background."},
	{name: "pidfile", scope: scopeNode, kind: plainText{}, immutable: true,
		doc: "The file to which the node writes its process ID."},
	{name: "logfile", scope: scopeNode, kind: plainText{}, immutable: true,
		doc: "The file to which the node logs, instead of standard error."},
	{name: "hide-user-data-from-log", scope: scopeNode, kind: boolean{}, defaultValue: "no",
		fixedReason: "the log format cannot change while the node is running",
		doc: "Hides all text in log records that could hold keys, values, arguments or user names, as `troupe " +
			"diagnose` does. That includes audit records and many errors. The console's recent log, and the error " +
			"with which a node refuses to start, keep their full text."},
	{name: "log-format", scope: scopeNode, kind: enum{"text", "json"}, defaultValue: "text",
		fixedReason: "the log format cannot change while the node is running",
		doc:         "The format of log lines: text or json."},
	{name: "syslog-enabled", scope: scopeNode, kind: boolean{}, defaultValue: "no", immutable: true,
		doc: "Whether the node sends its log to syslog."},
	{name: "syslog-ident", scope: scopeNode, kind: plainText{}, defaultValue: "redis", immutable: true,
		doc: "The program name in the node's syslog messages."},
	{name: "syslog-facility", scope: scopeNode, kind: enum{"user", "local0", "local1", "local2", "local3", "local4",
		"local5", "local6", "local7"}, defaultValue: "local0", immutable: true,
		doc: "The facility of the node's syslog messages: user, or local0 to local7."},
	{name: "shutdown-on-sigint", kind: shutdownFlags{}, defaultValue: "default",
		doc: "The SHUTDOWN options, such as nosave, with which a node stops on SIGINT; with safe, it keeps running " +
			"if it cannot hand off its keys."},
	{name: "shutdown-on-sigterm", kind: shutdownFlags{}, defaultValue: "default",
		doc: "The SHUTDOWN options, such as nosave, with which a node stops on SIGTERM; with safe, it keeps running " +
			"if it cannot hand off its keys."},
	{name: "tracking-table-max-keys", kind: anyLong, defaultValue: "1000000",
		doc: "The number of keys tracked for client-side caching, beyond which some are invalidated early; 0 means " +
			"no limit."},
	{name: "busy-reply-threshold", alias: "lua-time-limit", kind: anyLong, defaultValue: "5000",
		doc: "Milliseconds for which a script may run before the clients that wait for it get a BUSY error."},
	{name: "notify-keyspace-events", kind: keyspaceEvents{},
		doc: "The kinds of keyspace notification to publish, in the letters that Redis uses; empty means none."},
	{name: "lazyexpire-nested-arbitrary-keys", kind: boolean{}, defaultValue: "yes", hidden: true,
		doc: "Whether SCAN and RANDOMKEY remove the expired keys that they find in a transaction or script."},
	{name: "dynamic-hz", kind: boolean{}, defaultValue: "yes",
		noEffectReason: "background work always adapts to the load"},
	{name: "activerehashing", kind: boolean{}, defaultValue: "yes",
		noEffectReason: "tables grow incrementally on insertion, never in the background"},
	{name: "active-expire-effort", kind: integer{min: 1, max: 10}, defaultValue: "1",
		noEffectReason: "it is only a hint about how quickly expired keys are freed"},

	// Addresses advertised to clients.
	{name: "cluster-announce-ip", scope: scopeNode, kind: hostName{catalog.MaxText}, fixedReason: reasonFixedAddress,
		doc: "The address that cluster-mode and Sentinel clients are given for this node, instead of its advertised " +
			"address."},
	{name: "cluster-announce-hostname", scope: scopeNode, kind: hostName{catalog.MaxHost},
		fixedReason: reasonFixedAddress,
		doc:         "The host name that cluster-mode clients are given for this node."},
	{name: "cluster-announce-port", scope: scopeNode, kind: anyPort, defaultValue: "0",
		fixedReason: reasonFixedAddress,
		doc:         "The port that cluster-mode clients are given for this node; 0 means cluster-mode-port."},
	{name: "cluster-announce-tls-port", scope: scopeNode, kind: anyPort, defaultValue: "0",
		fixedReason: reasonFixedAddress,
		doc:         "The port that TLS clients are given for this node; 0 means tls-port."},
	{name: "replica-announce-ip", scope: scopeNode, kind: hostName{catalog.MaxText}, alias: "slave-announce-ip",
		fixedReason: reasonFixedAddress,
		doc:         "A fallback for cluster-announce-ip, which applies if that setting is empty."},
	{name: "replica-announce-port", scope: scopeNode, kind: anyPort, defaultValue: "0", alias: "slave-announce-port",
		fixedReason: reasonFixedAddress,
		doc:         "The port that Sentinel clients are given for this node; 0 means the client port."},
	{name: "cluster-preferred-endpoint-type", kind: enum{"ip", "hostname", "unknown-endpoint"}, defaultValue: "ip",
		doc: "How nodes are identified to cluster-mode clients: by address (ip), by name (hostname), or by port " +
			"alone (unknown-endpoint)."},
	{name: "sentinel-master-name", kind: plainText{}, defaultValue: "mymaster",
		doc: "The master name that Sentinel clients ask for."},

	// Encodings.
	{name: "array-slice-size", kind: powerOfTwo{integer{min: 256, max: 65536}}, defaultValue: "4096",
		noEffectReason: reasonArrays},
	{name: "array-sparse-kmax", kind: integer{max: 256}, defaultValue: "10", noEffectReason: reasonArrays},
	{name: "array-sparse-kmin", kind: integer{max: 256}, defaultValue: "5", noEffectReason: reasonArrays},
	{name: "hash-max-listpack-entries", alias: "hash-max-ziplist-entries", kind: anyLong, defaultValue: "512",
		doc: "The maximum number of fields in a hash that uses the compact listpack encoding."},
	{name: "hash-max-listpack-value", alias: "hash-max-ziplist-value", kind: anyBytes, defaultValue: "64",
		doc: "The maximum size in bytes of a field or value in a hash that uses the compact listpack encoding."},
	{name: "list-max-listpack-size", alias: "list-max-ziplist-size",
		kind: integer{min: math.MinInt32, max: math.MaxInt32}, defaultValue: "-2",
		doc: "The maximum size of one block of a list: a number of elements if positive, or a size class as in " +
			"Redis if negative."},
	{name: "list-compress-depth", kind: anyInt, defaultValue: "0", noEffectReason: "lists are never compressed"},
	{name: "set-max-intset-entries", kind: anyLong, defaultValue: "512",
		doc: "The maximum number of members in a set of integers that uses the compact intset encoding."},
	{name: "set-max-listpack-entries", kind: anyLong, defaultValue: "128",
		doc: "The maximum number of members in a set that uses the compact listpack encoding."},
	{name: "set-max-listpack-value", kind: anyLong, defaultValue: "64",
		doc: "The maximum size in bytes of a member of a set that uses the compact listpack encoding."},
	{name: "zset-max-listpack-entries", alias: "zset-max-ziplist-entries", kind: anyLong, defaultValue: "128",
		doc: "The maximum number of members in a sorted set that uses the compact listpack encoding."},
	{name: "zset-max-listpack-value", alias: "zset-max-ziplist-value", kind: anyBytes, defaultValue: "64",
		doc: "The maximum size in bytes of a member of a sorted set that uses the compact listpack encoding."},
	{name: "stream-idmp-duration", kind: integer{min: 1, max: stream.MaxDedupSeconds}, defaultValue: "100",
		doc: "The number of seconds for which a new stream remembers an idempotent ID of `XADD`."},
	{name: "stream-idmp-maxsize", kind: integer{min: 1, max: stream.MaxDedupSize}, defaultValue: "100",
		doc: "The number of idempotent IDs that a new stream remembers for each producer."},
	{name: "stream-node-max-bytes", kind: anyBytes, defaultValue: "4096",
		doc: "The size in bytes at which a stream starts a new block of entries."},
	{name: "stream-node-max-entries", kind: anyLong, defaultValue: "100",
		doc: "The number of entries at which a stream starts a new block."},
	{name: "json-max-packed-bytes", kind: integer{min: jsondoc.MinPageBytes, max: 1 << 20, memory: true},
		defaultValue: "65536",
		doc:          "The size in bytes beyond which any JSON document is divided into pages."},
	{name: "hll-sparse-max-bytes", kind: anyBytes, defaultValue: "3000",
		doc: "The size in bytes beyond which a HyperLogLog changes from the sparse to the dense encoding."},

	// Memory.
	{name: "maxmemory", kind: anyBytes, defaultValue: "0",
		doc: "The limit in bytes on each node's data, including its replicas; 0 means no limit."},
	{name: "node-maxmemory", kind: anyBytes, defaultValue: "0", scope: scopeNode,
		doc: "A limit in bytes that replaces maxmemory on this node alone; 0 means that maxmemory applies."},
	{name: "maxmemory-policy", kind: enum{"volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl",
		"volatile-lrm", "allkeys-lru", "allkeys-lfu", "allkeys-random", "allkeys-lrm", "noeviction"},
		defaultValue: "noeviction",
		doc: "Which keys a node evicts at maxmemory; with noeviction, it refuses commands that add data " +
			"instead."},
	{name: "maxmemory-samples", kind: integer{min: 1, max: 64}, defaultValue: "5",
		doc: "The number of keys sampled for each eviction; more samples choose better but take more CPU time."},
	{name: "maxmemory-eviction-tenacity", kind: integer{min: 0, max: 100}, defaultValue: "10",
		doc: "How long eviction may delay a command, on a scale from 0 (shortest) to 100 (no limit)."},
	{name: "maxmemory-clients", kind: bytesOrPercent{}, defaultValue: "0",
		doc: "The limit on the memory of all clients of a node, in bytes or as a percentage of maxmemory; 0 means " +
			"a quarter of maxmemory less 64 MiB but at least 64 MiB and proto-max-reply-len, " +
			"or no limit if maxmemory is 0."},
	{name: "lfu-log-factor", kind: anyInt, defaultValue: "10",
		doc: "How slowly a key's access counter grows under an LFU policy; a higher value distinguishes hotter keys."},
	{name: "lfu-decay-time", kind: anyInt, defaultValue: "1",
		doc: "Minutes without an access after which a key's LFU counter drops by one; 0 means never."},
	{name: "lazyfree-lazy-eviction", kind: boolean{}, defaultValue: "no",
		doc: "Whether downstream servers are sent UNLINK instead of DEL for evicted keys."},
	{name: "lazyfree-lazy-expire", kind: boolean{}, defaultValue: "no",
		doc: "Whether downstream servers are sent UNLINK instead of DEL for expired keys."},
	{name: "lazyfree-lazy-server-del", kind: boolean{}, defaultValue: "no",
		doc: "Whether downstream servers are sent UNLINK instead of DEL for keys that a write deletes implicitly."},
	{name: "lazyfree-lazy-user-del", kind: boolean{}, defaultValue: "no", noEffectReason: reasonLazyFree},
	{name: "lazyfree-lazy-user-flush", kind: boolean{}, defaultValue: "no", noEffectReason: reasonLazyFree},

	// Persistence.
	{name: SnapshotLineage, kind: plainText{}, internal: true},
	{name: LastSave, kind: plainText{}, internal: true},
	{name: "save", kind: savePoints{},
		doc: "Pairs of seconds and changes, each of which triggers a snapshot once both have been reached since the " +
			"last one."},
	{name: "dir", scope: scopeNode, kind: plainText{}, fixedReason: reasonProtected,
		doc: "The directory for the node's files."},
	{name: "dbfilename", scope: scopeNode, kind: fileName{}, defaultValue: "dump.rdb", fixedReason: reasonProtected,
		doc: "The name of the snapshot file."},
	{name: "appendonly", scope: scopeNode, kind: boolean{}, defaultValue: "no",
		fixedReason: `restart the node with --appendonly yes, or with --appendonly no and --save ""`,
		doc:         "Whether the node logs every change to disk."},
	{name: "appendfilename", scope: scopeNode, kind: fileName{}, defaultValue: "appendonly.aof", immutable: true,
		doc: "The name of a Redis 6 or older AOF, whose presence stops the node from loading a snapshot that may be " +
			"older."},
	{name: "appenddirname", scope: scopeNode, kind: fileName{}, defaultValue: "appendonlydir", immutable: true,
		doc: "The name of a Redis 7 AOF directory, whose presence stops the node from loading a snapshot that may " +
			"be older."},
	{name: "appendfsync", kind: enum{"everysec", "always", "no"}, defaultValue: "everysec",
		doc: "When the log is synced to disk: before each reply (always), every second (everysec), or when the " +
			"operating system decides (no)."},
	{name: "no-appendfsync-on-rewrite", kind: boolean{}, defaultValue: "no", noEffectReason: reasonRedisFiles},
	{name: "auto-aof-rewrite-percentage", kind: anyInt, defaultValue: "100",
		doc: "The size of the log, as a percentage of the last checkpoints, at which a node writes new checkpoints; " +
			"0 means only on request."},
	{name: "auto-aof-rewrite-min-size", kind: anyBytes, defaultValue: "67108864",
		doc: "The size of the log in bytes below which a node does not write checkpoints automatically."},
	{name: "aof-use-rdb-preamble", kind: boolean{}, defaultValue: "yes", noEffectReason: reasonRedisFiles},
	{name: "aof-load-truncated", kind: boolean{}, defaultValue: "yes",
		doc: "Whether a starting node may drop an incomplete write at the end of its log."},
	{name: "aof-rewrite-incremental-fsync", kind: boolean{}, defaultValue: "yes", noEffectReason: reasonRedisFiles},
	{name: "rdb-save-incremental-fsync", kind: boolean{}, defaultValue: "yes", noEffectReason: reasonRedisFiles},
	{name: "rdbcompression", kind: boolean{}, defaultValue: "yes",
		doc: "Whether strings in RDB files are compressed."},
	{name: "stop-writes-on-bgsave-error", kind: boolean{}, defaultValue: "yes",
		doc: "Whether a cluster with save points refuses writes after a failed save, until a save succeeds."},
	{name: "sanitize-dump-payload", kind: enum{"no", "yes", "clients"}, defaultValue: "no",
		noEffectReason: "payloads and files are always validated"},

	// Continuous backup.
	{name: BackupURL, kind: storeURL{},
		doc: "Where continuous backups go: the absolute path of a directory that all nodes share, or " +
			"s3://bucket/prefix. Empty means that backups are off."},
	{name: "backup-interval", kind: duration{100 * time.Millisecond, time.Hour}, defaultValue: "2s",
		doc: "The time between restore points, from 100ms to 1h."},
	{name: "backup-retention", kind: duration{time.Hour, 3650 * day}, defaultValue: "7d",
		doc: "How far back a restore can go; at least 1h."},
	{name: "backup-backlog-size", kind: anyBytes, defaultValue: "0",
		doc: "The bytes of changes that each node keeps until they are archived, including those of its replicas; " +
			"0 means a tenth of maxmemory, or 512mb without one."},

	// Replication. As in Redis, all writes are rejected while there are fewer replicas than min-replicas-to-write.
	{name: "replication-factor", kind: integer{min: 1, max: topology.MaxReplicationFactor},
		defaultValue: strconv.Itoa(topology.DefaultReplicationFactor),
		doc:          "The number of nodes that store each key, including the primary, from 1 to 5."},
	{name: "replica-spread", kind: integer{max: topology.MaxReplicaSpread}, defaultValue: "0",
		doc: "The number of nodes that share the replicas of one node's shards, up to 16; it is at least " +
			"replication-factor minus one. More nodes repair a failure sooner, but every write waits for all of them."},
	{name: "replace-after", kind: integer{max: math.MaxInt32},
		defaultValue: strconv.Itoa(topology.DefaultReplaceAfter),
		doc: "Seconds to wait for a stopped node that has a data directory before its data is re-replicated " +
			"elsewhere, or before a replica that has restarted takes over its shards."},
	{name: "failover-timeout", kind: integer{max: math.MaxInt32}, defaultValue: "300",
		doc: "Milliseconds for which a primary may be silent before it is probed, and failed over if it is gone; " +
			"0 means that every failover waits for the primary's lease to expire."},
	{name: "stall-timeout", kind: integer{max: math.MaxInt32}, defaultValue: strconv.Itoa(DefaultStallTimeout),
		doc: "Seconds for which an event loop or shard may be blocked before its node fails over; 0 means never."},
	{name: "placement", kind: enum{"auto", "dense", "sparse"}, defaultValue: "auto",
		doc: "Where the primaries of the shards are. With sparse, they are spread over all nodes. With dense, they " +
			"are on one node, so that no transaction spans nodes, and all data must fit there. With auto, they " +
			"gather on one node when transactions contend, and spread again before it is full."},
	{name: "rebalance-min-ops", kind: anyLong, defaultValue: strconv.Itoa(topology.DefaultRebalanceOps),
		doc: "The difference between nodes, in commands per second, at which shards move; 0 means never."},
	{name: "auto-split", kind: boolean{}, defaultValue: "yes",
		doc: "Whether shards split automatically when they are too large, too busy, or too few to balance the nodes."},
	{name: "auto-split-size", kind: integer{min: catalog.MinSplitSize, max: math.MaxInt64, memory: true},
		defaultValue: strconv.FormatInt(catalog.DefaultSplitSize, 10),
		doc:          "The size in bytes at which a shard splits automatically; at least 1mb."},
	{name: "min-replicas-to-write", alias: "min-slaves-to-write", kind: anyInt, defaultValue: "0",
		doc: "The number of in-sync replicas, not counting the primary, that every shard needs for writes to be " +
			"accepted."},
	{name: "min-replicas-max-lag", alias: "min-slaves-max-lag", kind: anyInt, defaultValue: "10",
		doc: "Turns min-replicas-to-write off if it is 0; all other values are equivalent, because an in-sync " +
			"replica does not lag."},
	{name: "cluster-require-full-coverage", kind: boolean{}, defaultValue: "no",
		doc: "Whether all nodes refuse commands with keys while the primary of any shard is marked down."},
	{name: "cluster-allow-reads-when-down", kind: boolean{}, defaultValue: "no",
		doc: "Whether cluster-require-full-coverage still allows reads of the available shards."},
	{name: "cluster-allow-pubsubshard-when-down", kind: boolean{}, defaultValue: "yes",
		doc: "Whether cluster-require-full-coverage still allows the commands for shard channels."},
	{name: "masterauth", kind: plainText{},
		doc: "The password for the source of an import, unless its URL has one."},
	{name: "masteruser", kind: plainText{},
		doc: "The user name for the source of an import, unless its URL has credentials."},
	{name: "replica-serve-stale-data", alias: "slave-serve-stale-data", kind: boolean{}, defaultValue: "yes",
		doc: "Whether clients may read while an import is disconnected from its source."},
	{name: "replica-read-only", alias: "slave-read-only", kind: boolean{}, defaultValue: "yes",
		doc: "Whether clients' writes are refused during an import."},
	{name: "repl-backlog-size", kind: integer{min: 1, max: math.MaxInt64, memory: true}, defaultValue: "1048576",
		noEffectReason: "the backlog holds everything that a downstream server has not acknowledged, up to " +
			"client-output-buffer-limit"},
	{name: "repl-backlog-ttl", kind: anyLong, defaultValue: "3600",
		doc: "Seconds for which a disconnected downstream Redis server can resume without a full sync; 0 and values " +
			"above 60 mean 60."},
	{name: "repl-diskless-sync", kind: boolean{}, defaultValue: "yes", noEffectReason: reasonPerDownstreamSnapshot},
	{name: "repl-diskless-sync-delay", kind: anyInt, defaultValue: "5", noEffectReason: reasonPerDownstreamSnapshot},
	{name: "repl-ping-replica-period", alias: "repl-ping-slave-period", kind: integer{min: 1, max: math.MaxInt32},
		defaultValue: "10",
		doc:          "Seconds between the pings that a downstream Redis server is sent."},
	{name: "repl-timeout", kind: integer{min: 1, max: math.MaxInt32}, defaultValue: "60",
		doc: "Seconds of silence after which the link to an upstream or downstream Redis server is closed."},

	// Slow log and latency monitoring.
	{name: "slowlog-log-slower-than", alias: "commandlog-execution-slower-than",
		kind: integer{min: -1, max: math.MaxInt64}, defaultValue: "10000",
		doc: "Microseconds that a command must take to enter the slow log; -1 turns the slow log off."},
	{name: "slowlog-max-len", alias: "commandlog-slow-execution-max-len", kind: anyLong, defaultValue: "128",
		doc: "The number of slow log entries that each node keeps."},
	{name: "slowlog-entry-max-argc", kind: integer{min: 2, max: math.MaxInt32}, defaultValue: "32",
		doc: "The number of a command's arguments, including its name, that a slow log entry shows."},
	{name: "slowlog-entry-max-string-len", kind: integer{min: 1, max: math.MaxInt64}, defaultValue: "128",
		doc: "The number of bytes of each argument that a slow log entry shows."},
	{name: "commandlog-request-larger-than", kind: integer{min: -1, max: math.MaxInt64}, defaultValue: "1048576",
		doc: "The size in bytes above which a request enters COMMANDLOG; -1 turns the log of large requests off."},
	{name: "commandlog-large-request-max-len", kind: anyLong, defaultValue: "128",
		doc: "The number of large requests that each node keeps in COMMANDLOG."},
	{name: "commandlog-reply-larger-than", kind: integer{min: -1, max: math.MaxInt64}, defaultValue: "1048576",
		doc: "The size in bytes above which a reply enters COMMANDLOG; -1 turns the log of large replies off."},
	{name: "commandlog-large-reply-max-len", kind: anyLong, defaultValue: "128",
		doc: "The number of large replies that each node keeps in COMMANDLOG."},
	{name: "latency-monitor-threshold", kind: anyLong, defaultValue: "0",
		doc: "Milliseconds that an event must take to be recorded for LATENCY; 0 records nothing."},
	{name: "latency-tracking", kind: boolean{}, defaultValue: "yes",
		doc: "Whether nodes keep a latency histogram for each command."},
	{name: "latency-tracking-info-percentiles", kind: percentiles{}, defaultValue: "50 99 99.9",
		doc: "The percentiles that INFO latencystats reports."},
}, filterParameters, timeSeriesParameters, searchParameters, tlsParameters, ignoredParameters)
