package shardtable

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/shadow"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Observers receive the side effects of the commands that shards execute.
type Observers struct {
	Effects engine.Effects
	// Tracking sends invalidations for client-side caching. It is nil if no client can cache keys.
	Tracking *engine.Tracking
}

// Open starts the shards, and must be called once. If data is not nil, it holds the initial keyspace of each shard, and
// a clustered node must then be the primary of all shards. While Open runs, other goroutines may use only tb.Topology.
func (tb *Table) Open(slots *topology.Slots, data []*keyspace.Keyspace, cfg *engine.Config, o Observers) (err error) {
	if tb.preloaded = data != nil; !tb.preloaded {
		data = make([]*keyspace.Keyspace, slots.Shards())
	}
	shards, counter := make([]*shard.Handle, slots.Shards()), &engine.KeyCounter{}
	for i := range shards {
		first, count := slots.Range(i)
		e := engine.New(engine.Options{
			FirstSlot: first, Slots: count, Seed: tb.opts.Seed + uint64(i), Handlers: tb.opts.Handlers,
			Makers: shard.Makers(), Effects: o.Effects,
			Config: cfg, Recorder: tb.newRecorder(), Changelog: tb.opts.Log.Shard(i),
			Closed:   tb.opts.RecoverShard != nil,
			Memory:   &tb.Memory.Memory,
			Counters: tb.Counters,
			Tracking: o.Tracking,
		})
		counter.Register(i, e)
		if ks := data[i]; ks != nil {
			if !e.Closed() {
				e.Close()
			}
			e.Adopt(ks, changelog.Retained, tb.opts.Clock.UnixMilli())
			e.PublishKeyCount()
			e.Open(e.Epoch())
			e.FlushEffects()
		}
		if shards[i], err = shard.Spawn(tb.opts.System, i, e); err != nil {
			return err
		}
	}
	tb.handles, tb.Keys, tb.Tracking = shards, counter, o.Tracking
	tb.Topology.Reset(topology.SingleNode(slots))
	tb.Memory.SetShards(shards)
	tb.Cold.Store(tb.opts.ColdKeys < 0)
	return nil
}

// newRecorder returns the recorder for a new shard, or nil unless shadows are enabled. The recorder keeps a shadow
// copy of the shard and panics if a command's change record does not match what the command did.
func (tb *Table) newRecorder() engine.Recorder {
	if !tb.opts.Shadows {
		return nil
	}
	return shadow.New(shard.Makers(), func(difference string) { panic(difference) })
}
