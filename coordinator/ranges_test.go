package coordinator

import (
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// Commands without an epoch must not run on a shard whose range differs from the one with which they were routed.
func TestShardsRefuseCommandsForOtherRanges(t *testing.T) {
	f := newFixture(t, 2)
	topo := *f.node.Env.Topology.Load()
	topo.Slots, _ = topology.NewSlots([]uint32{0, slot.Count - 1})
	f.node.Env.Topology.Reset(&topo)
	key := []byte("a") // It belongs to shard 1, but is now routed to shard 0.
	for _, argv := range [][]string{
		{"MSET", "a", "1", "b", "2"}, {"KEYS", "*"}, {"EVAL", "return redis.call('GET', 'a')", "0"},
	} {
		if call := f.call(argv); f.runner.Inline(call) {
			t.Errorf("%v ran inline and replied %q", argv, call.Out.Buf)
		}
	}
	var prefetcher shard.Prefetcher
	prefetcher.Add(f.node.Shards.Get(0), 0, slot.Of(key), key)
	prefetcher.Add(f.node.Shards.Get(1), 0, slot.Of(key), key)
	prefetcher.Fetch()
	f.onShard(0, func(e *engine.Engine) {
		argv := fields("SET a 1")
		r := engine.Request{Cmd: f.resolve(argv), Slot: slot.Of(key), Key: 1, Args: toArgs(argv), Out: &reply.Writer{}}
		e.Handle(&r)
		if !r.Refused {
			t.Errorf("SET replied %q", r.Out.Buf)
		}
	})
}
