package shardtable

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/shadow"
)

// Observers receive the side effects of the commands that shards execute.
type Observers struct {
	Effects engine.Effects
	// Tracking sends invalidations for client-side caching. It is nil if no client can cache keys.
	Tracking *engine.Tracking
}

// Open starts the shards, and must be called once. If data is not nil, it holds the initial keyspace of each shard, and
// a clustered node must then be the primary of all shards. While Open runs, other goroutines may use only tb.Topology.
func (tb *Table) Open(slots *topology.Slots, data []*keyspace.Keyspace, cfg *engine.Config, o Observers) error {
	if tb.preloaded = data != nil; !tb.preloaded {
		data = make([]*keyspace.Keyspace, slots.Shards())
	}
	tb.Keys, tb.Tracking, tb.effects = &engine.KeyCounter{}, o.Tracking, o.Effects
	tb.SetConfig(cfg)
	for i, ks := range data {
		first, count := slots.Range(i)
		e := tb.newEngine(first, count, tb.opts.RecoverShard != nil)
		if ks != nil {
			if !e.Closed() {
				e.Close()
			}
			e.Adopt(ks, topology.Base{}, tb.opts.Clock.UnixMilli())
			e.PublishSize()
			e.Open(e.Epoch())
			e.FlushEffects()
		}
		if !e.Closed() {
			e.SetKeyPatterns(slots.KeyPatterns())
		}
		if err := tb.add(e, 0); err != nil {
			return err
		}
	}
	topo := topology.SingleNode(slots)
	tb.Search.SetTopology(topo)
	tb.Topology.Reset(topo)
	tb.ShouldPrefetch.Store(tb.opts.ColdKeys < 0)
	return nil
}

// grow adds closed shards until the table has every shard of topo, and the child of a running split. A shard gets its
// slots along with its data.
func (tb *Table) grow(topo *topology.Topology) error {
	wanted := topo.Shards()
	if slices.ContainsFunc(topo.Assignments, func(a topology.Assignment) bool { return a.SplitAt != 0 }) {
		wanted++
	}
	for len(tb.All()) < wanted {
		if err := tb.add(tb.newEngine(0, 1, true), notServed); err != nil {
			return err
		}
	}
	return nil
}

// newEngine returns the engine for the table's next shard.
func (tb *Table) newEngine(first, count int, closed bool) *engine.Engine {
	index := len(tb.All())
	var now func() int64
	if tb.opts.Clock != nil {
		now = tb.opts.Clock.UnixMilli
	}
	e := engine.New(engine.Options{
		FirstSlot: first, Slots: count, Seed: tb.opts.Seed + uint64(index), Closed: closed, Config: tb.Config(),
		Handlers: tb.opts.Handlers, Makers: shard.Makers(), Shadow: tb.newShadow(),
		Changelog: tb.opts.Log.Shard(index), Effects: tb.effects, Tracking: tb.Tracking,
		Memory: &tb.Memory.Memory, Counters: tb.Counters, Clock: now,
		Indexer: tb.Search, Versions: &tb.Search.Versions, Number: index,
	})
	tb.Keys.Register(index, e)
	return e
}

// add starts the table's next shard with the node's current settings. primary is as in shard.Handle.SetRemotePrimary.
func (tb *Table) add(e *engine.Engine, primary topology.MemberNumber) error {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	h, err := shard.Spawn(tb.opts.System, len(tb.All()), e)
	if err != nil {
		return err
	}
	h.LimitWork(&tb.Timer)
	h.SetRemotePrimary(primary)
	for _, apply := range tb.settings {
		if apply != nil {
			apply(h)
		}
	}
	tb.handles.Append(h)
	if tb.Tracking != nil {
		h.SyncBroadcastTracking(func() {}) // The tracker passes on later changes, because it now finds the shard.
	}
	return nil
}

// newShadow returns the shadow for a new shard, or nil unless shadows are enabled. The shadow keeps a copy of the
// shard and panics if a command's change record does not match what the command did.
func (tb *Table) newShadow() engine.Shadow {
	if !tb.opts.Shadows {
		return nil
	}
	return shadow.New(shard.Makers(), func(difference string) { panic(difference) })
}
