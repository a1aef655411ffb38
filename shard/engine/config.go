package engine

import "github.com/troupedb/troupe/shard/keyspace"

// Config is an immutable snapshot of the configuration that shards read. Names are those of CONFIG GET
// without dashes.
type Config struct {
	MaxBulkLen       int64 // proto-max-bulk-len, bytes
	MaxReply         int   // proto-max-reply-len, bytes; 0: DefaultMaxReply
	HashMaxEntries   int   // hash-max-listpack-entries
	HashMaxValue     int   // hash-max-listpack-value, bytes
	ListMaxSize      int   // list-max-listpack-size: entries, or -1..-5 for 4..64 KiB
	SetMaxIntset     int   // set-max-intset-entries
	ZSetMaxEntries   int   // zset-max-listpack-entries
	ZSetMaxValue     int   // zset-max-listpack-value, bytes
	HLLSparseMax     int   // hll-sparse-max-bytes
	StreamMaxEntries int   // stream-node-max-entries, 0: any
	StreamMaxBytes   int   // stream-node-max-bytes, 0: any
	Notify           Class // notify-keyspace-events
	// TrackedKeys is of how many keys a node remembers which clients have copies, 0: of all.
	TrackedKeys           int64
	keyspace.AccessPolicy // maxmemory-policy, lfu-log-factor, lfu-decay-time
	Eviction
}

// Follows tells whether the cluster follows a master, so that writes are that master's.
func (c *Config) HasUpstream() bool { return c.NoExpiry }

// Eviction is how keys are evicted when the node has more memory in use than it may.
type Eviction struct {
	MaxMemory int64           // maxmemory in bytes, 0: there is no limit
	Policy    keyspace.Policy // maxmemory-policy
	Samples   int             // maxmemory-samples
	Tenacity  int             // maxmemory-eviction-tenacity, 0 to 100
	// MaxClients is maxmemory-clients: what the buffers of all clients may take, in bytes, 0: any.
	MaxClients int64
}

// DefaultConfig returns Redis's defaults.
func DefaultConfig() *Config {
	return &Config{
		MaxBulkLen:     512 << 20,
		MaxReply:       DefaultMaxReply,
		HashMaxEntries: 512, HashMaxValue: 64,
		ListMaxSize:    -2,
		SetMaxIntset:   512,
		TrackedKeys:    1_000_000,
		HLLSparseMax:   3000,
		ZSetMaxEntries: 128, ZSetMaxValue: 64,
		StreamMaxEntries: 100, StreamMaxBytes: 4096,
		AccessPolicy: keyspace.DefaultAccessPolicy(),
		Eviction:     Eviction{Samples: 5, Tenacity: 10},
	}
}

// Class is a set of keyspace event classes, as notify-keyspace-events has them.
type Class uint16

// The classes and their letters.
const (
	NotifyKeyspace Class = 1 << iota // K
	NotifyKeyevent                   // E
	NotifyGeneric                    // g
	NotifyString                     // $
	NotifyList                       // l
	NotifySet                        // s
	NotifyHash                       // h
	NotifyZSet                       // z
	NotifyExpired                    // x
	NotifyEvicted                    // e
	NotifyStream                     // t
	NotifyMiss                       // m
	NotifyNew                        // n
)
