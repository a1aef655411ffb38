package engine

import (
	"github.com/troupedb/troupe/shard/data/aggregate"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Config is an immutable snapshot of the settings that shards use. The fields correspond to parameters of CONFIG GET.
type Config struct {
	MaxBulkLen       int64 // proto-max-bulk-len, bytes
	MaxReply         int   // proto-max-reply-len, bytes; 0 means DefaultMaxReply
	MaxReplyIsSet    bool  // MaxReply is the operator's choice, which applies even if the node is full
	HashMaxEntries   int   // hash-max-listpack-entries
	HashMaxValue     int   // hash-max-listpack-value, bytes
	ListMaxSize      int   // list-max-listpack-size: entries, or -1..-5 for 4..64 KiB
	SetMaxIntset     int   // set-max-intset-entries
	SetMaxEntries    int   // set-max-listpack-entries
	SetMaxValue      int   // set-max-listpack-value, bytes
	ZSetMaxEntries   int   // zset-max-listpack-entries
	ZSetMaxValue     int   // zset-max-listpack-value, bytes
	HLLSparseMax     int   // hll-sparse-max-bytes
	JSONMaxPacked    int   // json-max-packed-bytes
	StreamMaxEntries int   // stream-node-max-entries; 0 means no limit
	StreamMaxBytes   int   // stream-node-max-bytes; 0 means no limit
	Notify           Class // notify-keyspace-events
	// StreamDedupSeconds and StreamDedupSize are stream-idmp-duration and stream-idmp-maxsize.
	StreamDedupSeconds, StreamDedupSize int64
	// TrackedKeys is the maximum number of keys that a node tracks for client-side caching, or 0 for no limit.
	TrackedKeys           int64
	keyspace.AccessPolicy // maxmemory-policy, lfu-log-factor, lfu-decay-time
	Eviction
	LazyFree   LazyFree
	Bloom      BloomConfig
	Cuckoo     CuckooConfig
	TimeSeries TimeSeriesConfig
	// NestedScansKeepExpired makes SCAN and RANDOMKEY skip expired keys without removing them when they run in a
	// transaction or script. It is the opposite of lazyexpire-nested-arbitrary-keys.
	NestedScansKeepExpired bool
	// Standby is set while the cluster follows a backup archive. No read may then change a value, because the archive's
	// changes apply to exact bytes. It implies HasUpstream.
	Standby bool
}

// BloomConfig holds the parameters of a Bloom filter whose command does not give any.
type BloomConfig struct {
	ErrorRate float64 // bf-error-rate
	Capacity  int64   // bf-initial-size
	Expansion int64   // bf-expansion-factor
}

// CuckooConfig holds the same for a cuckoo filter, and the number of tables at which a filter refuses new items.
type CuckooConfig struct {
	Capacity   int64 // cf-initial-size
	BucketSize int64 // cf-bucket-size
	Iterations int64 // cf-max-iterations
	Expansion  int64 // cf-expansion-factor
	MaxTables  int64 // cf-max-expansions
}

// TimeSeriesConfig holds the options of a time series whose command does not give any.
type TimeSeriesConfig struct {
	Retention       int64        // ts-retention-policy, milliseconds
	ChunkSize       int64        // ts-chunk-size-bytes
	DuplicatePolicy string       // ts-duplicate-policy
	IgnoreTime      int64        // ts-ignore-max-time-diff, milliseconds
	IgnoreValue     float64      // ts-ignore-max-val-diff
	Compactions     []Compaction // ts-compaction-policy
	Uncompressed    bool         // ts-encoding, which applies only to the destinations of Compactions
}

// Compaction is a rule for each time series that is created by its first sample. Times are in milliseconds.
type Compaction struct {
	Func aggregate.Func
	aggregate.Buckets
	Retention int64 // of the destination
}

// LazyFree selects the deletions that are sent to downstream servers as UNLINK instead of DEL.
type LazyFree struct {
	Expire    bool // lazyfree-lazy-expire
	Eviction  bool // lazyfree-lazy-eviction
	ServerDel bool // lazyfree-lazy-server-del
}

// HasUpstream reports whether the cluster follows an upstream Redis server or a backup archive. If so, all writes come
// from there. NoExpiry is set only in that case, so it doubles as the flag.
func (c *Config) HasUpstream() bool { return c.NoExpiry }

// Eviction holds the settings that control eviction when a node exceeds maxmemory.
type Eviction struct {
	MaxMemory int64           // maxmemory, bytes; 0 means no limit
	Policy    keyspace.Policy // maxmemory-policy
	Samples   int             // maxmemory-samples
	Tenacity  int             // maxmemory-eviction-tenacity, 0 to 100
	// MaxClientBytes is maxmemory-clients, the limit on the buffers of all clients together. Zero means no limit.
	MaxClientBytes int64
}

// DefaultConfig returns Redis's defaults.
func DefaultConfig() *Config {
	return &Config{
		MaxBulkLen:     512 << 20,
		MaxReply:       DefaultMaxReply,
		HashMaxEntries: 512, HashMaxValue: 64,
		SetMaxEntries: 128, SetMaxValue: 64,
		ListMaxSize:    -2,
		SetMaxIntset:   512,
		TrackedKeys:    1_000_000,
		HLLSparseMax:   3000,
		JSONMaxPacked:  64 << 10,
		ZSetMaxEntries: 128, ZSetMaxValue: 64,
		StreamMaxEntries: 100, StreamMaxBytes: 4096,
		StreamDedupSeconds: 100, StreamDedupSize: 100,
		AccessPolicy: keyspace.DefaultAccessPolicy(),
		Eviction:     Eviction{Samples: 5, Tenacity: 10},
		Bloom:        BloomConfig{ErrorRate: 0.01, Capacity: 100, Expansion: 2},
		Cuckoo:       CuckooConfig{Capacity: 1024, BucketSize: 2, Iterations: 20, Expansion: 1, MaxTables: 32},
		TimeSeries:   TimeSeriesConfig{ChunkSize: 4096, DuplicatePolicy: "block"},
	}
}

// Class is a set of keyspace event classes, as configured by notify-keyspace-events.
type Class uint32

// The classes, with their letters in notify-keyspace-events.
const (
	NotifyKeyspace         Class = 1 << iota // K
	NotifyKeyevent                           // E
	NotifyGeneric                            // g
	NotifyString                             // $
	NotifyList                               // l
	NotifySet                                // s
	NotifyHash                               // h
	NotifyZSet                               // z
	NotifyExpired                            // x
	NotifyEvicted                            // e
	NotifyStream                             // t
	NotifyMiss                               // m
	NotifyNew                                // n
	NotifyArray                              // a
	NotifyOverwritten                        // o
	NotifyTypeChanged                        // c
	NotifySubkeyspace                        // S
	NotifySubkeyevent                        // T
	NotifySubkeyspaceItem                    // I
	NotifySubkeyspaceEvent                   // V
	NotifyModule                             // d
)

// notifySubkeys holds the classes that select the channels for events about the fields of a hash.
const notifySubkeys = NotifySubkeyspace | NotifySubkeyevent | NotifySubkeyspaceItem | NotifySubkeyspaceEvent

// NotifyChannels holds the classes that select channels rather than events.
const NotifyChannels = NotifyKeyspace | NotifyKeyevent | notifySubkeys

// publishesFields reports whether any event names the fields of a hash.
func (c Class) publishesFields() bool { return c&notifySubkeys != 0 && c&NotifyHash != 0 }

// NotifyOptIn holds the classes that "A" does not include.
const NotifyOptIn = NotifyMiss | NotifyNew | NotifyOverwritten | NotifyTypeChanged
