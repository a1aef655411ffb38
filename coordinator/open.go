package coordinator

import (
	"github.com/troupedb/troupe/actors/invariants"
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

// Open starts the shards of a node that was started without any. If data is not nil, it holds the initial keyspace of
// each shard, and a clustered node must then be the primary of all shards. The node's Env must not be used
// concurrently.
func (n *Node) Open(slots *topology.Slots, data []*keyspace.Keyspace, o Observers) (err error) {
	if n.preloaded = data != nil; !n.preloaded {
		data = make([]*keyspace.Keyspace, slots.Shards())
	}
	shards, counter := make([]*shard.Handle, slots.Shards()), &engine.KeyCounter{}
	for i := range shards {
		first, count := slots.Range(i)
		e := engine.New(engine.Options{
			FirstSlot: first, Slots: count, Seed: n.opts.Seed + uint64(i), Handlers: n.handlers,
			Makers: shard.Makers(), Effects: o.Effects,
			Config: n.Env.Config.Load(), Recorder: n.newRecorder(), Changelog: n.opts.Log.Shard(i),
			Closed:   n.opts.RecoverShard != nil,
			Memory:   &n.Env.Memory.Memory,
			Counters: &n.Env.KeyCounters,
			Tracking: o.Tracking,
		})
		counter.Register(i, e)
		if ks := data[i]; ks != nil {
			if !e.Closed() {
				e.Close()
			}
			e.Adopt(ks, changelog.Retained, n.Env.Clock.UnixMilli())
			e.PublishKeyCount()
			e.Open(e.Epoch())
			e.FlushEffects()
		}
		if shards[i], err = shard.Spawn(n.System, i, e); err != nil {
			return err
		}
	}
	n.Env.LiveKeyCounter, n.Env.Tracking = counter, o.Tracking
	n.Env.Open(slots, shards)
	n.Env.Cold.Store(n.coldKeys < 0)
	return nil
}

// newRecorder returns the recorder for a new shard, or nil unless shadows are enabled. The recorder keeps a shadow
// copy of the shard and panics if a command's change record does not match what the command did.
func (n *Node) newRecorder() engine.Recorder {
	if !n.opts.Shadows && !invariants.Enabled {
		return nil
	}
	return shadow.New(shard.Makers(), func(difference string) { panic(difference) })
}
