package engine_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/types/generic"
	"github.com/troupedb/troupe/shard/types/str"
)

// A shard limits the total length of its tracked keys. Keys dropped by a flush must not count toward that limit, and
// keys restored by a rollback must count only once.
func TestTrackingSurvivesRepeatedFlushes(t *testing.T) {
	name := bytes.Repeat([]byte("k"), 1<<20)
	for _, rollBack := range []bool{false, true} {
		evicted := false
		tracking := &engine.Tracking{Invalidate: func(list []engine.Invalidation) {
			evicted = evicted || slices.ContainsFunc(list, func(i engine.Invalidation) bool { return i.Evicted })
		}}
		commands := slices.Concat(str.Commands, generic.Commands(&keyspace.Makers{}))
		h := enginetest.New(t, commands, func(o *engine.Options) { o.Tracking = tracking })
		get := engine.Request{
			Cmd: h.Table.Lookup([]byte("GET")), Slot: slot.Of(name), Key: 1, Args: [][]byte{[]byte("GET"), name},
			Out: &reply.Writer{}, Now: h.Now, Client: engine.Client{ID: 1, Tracks: true},
		}
		for flushes := range 20 {
			h.Engine.Handle(&get)
			h.Engine.FlushEffects()
			if evicted || tracking.Keys.Load() != 1 {
				t.Errorf("the only key is no longer tracked after %d flushes (rolled back: %v)", flushes, rollBack)
				break
			}
			if rollBack {
				h.Journal = &keyspace.Journal{}
			}
			h.Do("~flushall")
			if rollBack {
				h.Engine.KS.Rollback(h.Journal)
			}
		}
	}
}
