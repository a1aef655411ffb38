package shardtable

import (
	"cmp"
	"iter"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/syncutil"
	"github.com/troupedb/troupe/actors/timeslice"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/search"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Options configures a Table.
type Options struct {
	System   *actor.ActorSystem
	Handlers []engine.Handler // indexed by command ID
	Seed     uint64           // for the shards' hash functions and random numbers
	Clock    *clock.Clock
	// Log receives the shards' changes. It may be nil. If it starts out disabled, EnableLog enables it.
	Log *changelog.Log
	// RecoverShard is nil if the node has no disk; see RecoveredShard.
	RecoverShard func(shard int) RecoveredShard
	// Shadows keeps a copy of each shard that is built only from its change records, and compares the two after every
	// command. It is meant for tests.
	Shadows bool
	// ColdKeys is the number of keys on the node above which lookups are prefetched (see shard.Prefetcher). Zero means
	// shard.PrefetchMinKeys, and -1 means always.
	ColdKeys int
}

// Table holds a node's shards, and the state that they share. Unless noted otherwise, it is safe for concurrent use.
type Table struct {
	// Topology holds the latest topology that was applied. Only the table changes it.
	Topology *topology.Store
	// ShouldPrefetch is set when the node holds so many keys that prefetching makes lookups faster; see ColdKeys.
	ShouldPrefetch atomic.Bool
	handles        *shard.List
	config         atomic.Pointer[engine.Config]

	// Timer measures the time slices of the node's calls.
	Timer timeslice.Timer

	Memory   *shard.Memory        // keeps the node within its maxmemory
	Keys     *engine.KeyCounter   // counts the keys in the shards; nil before Open
	Counters *engine.NodeCounters // accumulates the counters of the shards that this node has closed
	Tracking *engine.Tracking     // see Observers
	Search   *search.Node         // holds the indexes of the shards and of the node's replicas

	opts    Options
	effects engine.Effects
	ticks   atomic.Int64 // the number of calls to Tick

	// mu is held while a shard is added, so that the shard misses no change to the settings.
	mu       sync.Mutex
	settings [settingCount]func(*shard.Handle)

	applying syncutil.LongMutex // held during Apply
	// preloaded is set if the shards were loaded from a file and no topology has been applied yet.
	preloaded bool
}

// New returns a table without shards. Open adds them once the node knows its cluster.
func New(opts Options) *Table {
	opts.ColdKeys = cmp.Or(opts.ColdKeys, shard.PrefetchMinKeys)
	handles := shard.NewList()
	tb := &Table{
		Topology: topology.NewStore(topology.SingleNode(&topology.Slots{})),
		Memory:   shard.NewMemory(handles), Counters: &engine.NodeCounters{ID: opts.Seed}, opts: opts, handles: handles,
	}
	tb.Search = search.NewNode(search.Options{
		System: opts.System, Shards: handles, Memory: &tb.Memory.Memory, Clock: opts.Clock,
	})
	return tb
}

// Len returns the number of shards in the latest topology.
func (tb *Table) Len() int { return tb.Topology.Load().Shards() }

// Get returns the handle of a shard that is in one of the topologies applied so far.
func (tb *Table) Get(index int) *shard.Handle { return tb.handles.Get(index) }

// All returns all handles, indexed by shard number. It may include shards that are in no topology yet, such as the
// child of a running split. The caller must not modify the result.
func (tb *Table) All() []*shard.Handle { return tb.handles.All() }

// List returns the growing list behind Get and All. The caller must not append to it.
func (tb *Table) List() *shard.List { return tb.handles }

// Local iterates over the numbers and handles of the shards whose commands run on this node.
func (tb *Table) Local() iter.Seq2[int, *shard.Handle] {
	return func(yield func(int, *shard.Handle) bool) {
		for i, h := range tb.All() {
			if h.RemotePrimary() == 0 && !yield(i, h) {
				return
			}
		}
	}
}

// ApproximateKeys returns the number of keys in the local shards, as the shards last published it.
func (tb *Table) ApproximateKeys() (keys int64) {
	for _, h := range tb.Local() {
		keys += h.Stats().Keys.Load()
	}
	return keys
}
