package engine

import (
	"sync/atomic"

	"github.com/troupedb/troupe/shard/keyspace"
)

// Stats holds the statistics that a shard publishes. Only the engine writes them, and any goroutine may read them.
// Unless noted otherwise, they are updated on every Tick.
type Stats struct {
	Keys         atomic.Int64  // keys in all databases
	Evictable    atomic.Int64  // keys that may be evicted
	Resident     atomic.Int64  // size of the shard's keys and values in memory, in bytes
	Used         atomic.Int64  // Resident without fragmentation
	Utilization  atomic.Int64  // data.Arena.Utilization, in thousandths
	ChangeCount  atomic.Uint64 // Engine.Changes
	CommandCount atomic.Uint64 // Engine.Commands
	// Hits, Misses and Evicted are the keyspace's counters of those names.
	Hits, Misses, Evicted atomic.Uint64

	// ExportPendingBytes is the current export's Progress.PendingBytes, or 0 if there is no export. It is updated after
	// every command and chunk.
	ExportPendingBytes atomic.Int64
	// Freeing reports whether the shard is currently counted in Memory.FreeingShards.
	Freeing atomic.Bool
}

// publishStats updates the statistics that other goroutines may read.
func (e *Engine) publishStats() {
	e.Stats.Utilization.Store(int64(1000 * e.KS.Arena.Utilization()))
	e.PublishSize()
	e.Stats.ChangeCount.Store(e.Changes)
	e.Stats.CommandCount.Store(e.Commands)
	hits, misses := e.KS.Lookups()
	e.Stats.Hits.Store(hits)
	e.Stats.Misses.Store(misses)
	e.Stats.Evicted.Store(e.KS.EvictedTotal())
	if e.cfg != nil {
		e.Stats.Evictable.Store(int64(e.KS.Evictable(e.cfg.Policy)))
	}
	if e.memory.node != nil {
		e.memory.padded = false
		e.reportMemory(1)
		e.memory.reportTransfers(&e.transfers)
	}
}

// PublishSize updates Stats.Keys, Used and Resident without waiting for the next Tick. It is called when a shard opens,
// so that no heartbeat reports it as empty, and its lost keys can be counted even if the node fails before that Tick.
func (e *Engine) PublishSize() {
	e.Stats.Resident.Store(e.KS.Arena.ResidentFootprint())
	e.Stats.Used.Store(e.KS.Arena.Footprint())
	keys := 0
	for db := range keyspace.Databases {
		keys += e.KS.Len(db)
	}
	e.Stats.Keys.Store(int64(keys))
}
