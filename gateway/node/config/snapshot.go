package config

import (
	"cmp"
	"log/slog"

	"github.com/troupedb/troupe/actors/certs"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/call"
)

// Snapshot is a copy of the settings, in the form that each component uses. The subscriber fills in the fields of
// Limits that depend on other state, such as Users and DiskFull. After that, a Snapshot must not be modified.
type Snapshot struct {
	Limits      *admission.Limits
	Engine      *engine.Config
	Search      *call.Settings
	Level       slog.Level // from loglevel
	Persistence *Persistence
	Backup      Backup
	TLS         certs.Options
	Users       acl.Stored // the subscriber derives Limits.Users from this
	// Ineffective lists the settings that have just changed but have no effect. CONFIG SET accepts them for
	// compatibility with existing tools. The command's reply cannot carry a warning, so the node logs one instead.
	Ineffective []Description
}

func (s *Store) snapshot() *Snapshot {
	return &Snapshot{
		Limits: s.limits(), Engine: s.engine(), Level: logLevels[s.number("loglevel")].level,
		Persistence: s.persistence(), Backup: s.backup(), Search: s.search(),
		Users: StoredUsers(s.text), TLS: s.tlsOptions(s.values),
	}
}

func (s *Store) limits() *admission.Limits {
	return &admission.Limits{
		Access: admission.Access{
			AllChannels: s.text("acl-pubsub-default") == "allchannels", LogEntries: s.number("acllog-max-len"),
			MaxFailures:     int(s.number("auth-max-failures")),
			CertificateUser: admission.CertificateField(s.number("tls-auth-clients-user")),
		},
		MaxClients:    int(s.clientCapacity(s.number("maxclients"))),
		MaxBulk:       s.number("proto-max-bulk-len"),
		MaxQuery:      s.number("client-query-buffer-limit"),
		MaxMemory:     s.maxMemory(),
		IdleSeconds:   int(s.number("timeout")),
		AuthSeconds:   int(s.number("auth-timeout")),
		KeepAlive:     int(s.number("tcp-keepalive")),
		BusyMillis:    s.number("busy-reply-threshold"),
		ProtectedMode: s.enabled("protected-mode"),
		StrictOrder:   s.text("pipeline-order") == "strict",
		CannotSave:    s.persistence().RejectsWrites(),
		Replication:   s.replication(),
		Coverage: admission.Coverage{
			Required:           s.enabled("cluster-require-full-coverage"),
			AllowReads:         s.enabled("cluster-allow-reads-when-down"),
			AllowShardChannels: s.enabled("cluster-allow-pubsubshard-when-down"),
		},
		Debug:  admission.DebugAccess(s.number("enable-debug-command")),
		Output: parseOutputLimits(s.text("client-output-buffer-limit")),
		Slow: stats.SlowLimits{
			Micros: s.number("slowlog-log-slower-than"), Entries: s.number("slowlog-max-len"),
			ArgLimits: stats.ArgLimits{
				Args: int(s.number("slowlog-entry-max-argc")), Bytes: int(s.number("slowlog-entry-max-string-len")),
			},
			LargeRequests: stats.SizeLimits{
				Bytes:   s.number("commandlog-request-larger-than"),
				Entries: s.number("commandlog-large-request-max-len"),
			},
			LargeReplies: stats.SizeLimits{
				Bytes: s.number("commandlog-reply-larger-than"), Entries: s.number("commandlog-large-reply-max-len"),
			},
			SpikeMillis: s.number("latency-monitor-threshold"), Tracking: s.enabled("latency-tracking"),
		},
	}
}

// minReplicas returns the number of in-sync replicas that every shard must have for writes to be accepted. A lagging
// replica is never in sync, so min-replicas-max-lag matters only when it is 0, which disables the check.
func (s *Store) minReplicas() int {
	if s.number("min-replicas-max-lag") == 0 {
		return 0
	}
	return int(s.number("min-replicas-to-write"))
}

// clientMemoryLimit returns the limit on total client memory in bytes, or 0 for no limit. Client memory does not count
// toward maxmemory, so setting maxmemory implies a separate client memory limit.
func (s *Store) clientMemoryLimit() int64 {
	const minBytes = 128 << 10 // as in Redis; a lower limit would make the node unusable
	n := s.number("maxmemory-clients")
	if n < 0 {
		n = int64(float64(s.maxMemory()) * float64(-n) / 100)
	}
	switch maxMemory := s.maxMemory(); {
	case n > 0:
		return max(n, minBytes)
	case maxMemory > 0:
		return max(engine.CallAllowance(maxMemory), s.number("proto-max-reply-len"))
	}
	return 0
}

// maxReply returns the maximum reply size in bytes. If proto-max-reply-len is not set, the limit is an eighth of
// maxmemory, clamped to fixed bounds. A node that is nearly full lowers it; see engine.Memory.ReplyRoom.
func (s *Store) maxReply() int {
	const minBytes, maxBytes = 1 << 20, 1 << 40 // with a lower limit even COMMAND DOCS and CONFIG would fail
	if n := s.number("proto-max-reply-len"); n > 0 {
		return int(min(max(n, minBytes), maxBytes))
	}
	if memory := s.maxMemory(); memory > 0 {
		return int(min(max(memory/8, engine.MinAutoMaxReply), engine.DefaultMaxReply))
	}
	return engine.DefaultMaxReply
}

func (s *Store) engine() *engine.Config {
	policy := keyspace.ParsePolicy(s.text("maxmemory-policy"))
	lfu, lrm, importing := policy.LFU(), policy.LRM(), s.upstream != nil
	if importing { // the upstream server decides what to evict
		policy = keyspace.ParsePolicy("noeviction")
	}
	return &engine.Config{
		MaxBulkLen:         s.number("proto-max-bulk-len"),
		MaxReply:           s.maxReply(),
		MaxReplyIsSet:      s.number("proto-max-reply-len") > 0,
		HashMaxEntries:     int(s.number("hash-max-listpack-entries")),
		HashMaxValue:       int(s.number("hash-max-listpack-value")),
		ListMaxSize:        int(s.number("list-max-listpack-size")),
		SetMaxIntset:       int(s.number("set-max-intset-entries")),
		SetMaxEntries:      int(s.number("set-max-listpack-entries")),
		SetMaxValue:        int(s.number("set-max-listpack-value")),
		ZSetMaxEntries:     int(s.number("zset-max-listpack-entries")),
		ZSetMaxValue:       int(s.number("zset-max-listpack-value")),
		HLLSparseMax:       int(s.number("hll-sparse-max-bytes")),
		JSONMaxPacked:      int(s.number("json-max-packed-bytes")),
		StreamDedupSeconds: s.number("stream-idmp-duration"),
		StreamDedupSize:    s.number("stream-idmp-maxsize"),
		StreamMaxEntries:   int(s.number("stream-node-max-entries")),
		StreamMaxBytes:     int(s.number("stream-node-max-bytes")),
		TrackedKeys:        s.number("tracking-table-max-keys"),
		Notify:             engine.Class(s.number("notify-keyspace-events")),
		Bloom:              s.bloom(),
		Cuckoo:             s.cuckoo(),
		TimeSeries:         s.timeSeries(),
		LazyFree: engine.LazyFree{
			Expire: s.number("lazyfree-lazy-expire") != 0, Eviction: s.number("lazyfree-lazy-eviction") != 0,
			ServerDel: s.number("lazyfree-lazy-server-del") != 0,
		},
		Standby:                s.upstream.IsStandby(),
		NestedScansKeepExpired: s.number("lazyexpire-nested-arbitrary-keys") == 0,
		AccessPolicy: keyspace.AccessPolicy{
			LFU: lfu, LRM: lrm, NoExpiry: importing,
			LogFactor: int(s.number("lfu-log-factor")), DecayMinutes: int(s.number("lfu-decay-time")),
		},
		Eviction: engine.Eviction{
			MaxMemory: s.maxMemory(), Policy: policy,
			Samples: int(s.number("maxmemory-samples")), Tenacity: int(s.number("maxmemory-eviction-tenacity")),
			MaxClientBytes: s.clientMemoryLimit(),
		},
	}
}

// maxMemory returns the limit on this node's data in bytes, or 0 if there is none.
func (s *Store) maxMemory() int64 { return cmp.Or(s.number("node-maxmemory"), s.number("maxmemory")) }
