package dump

import (
	"bytes"
	"context"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// RoundTrip encodes one shard's keys as RDB and loads them into a new keyspace, which the caller must close. index is
// the shard's number in slots. now is the node's wall-clock time.
//
// The result has the same hash seed as ks, because the shard's replicas keep that seed and compare digests with it.
func RoundTrip(
	ks *keyspace.Keyspace, index int, slots *topology.Slots, cfg *engine.Config, now time.Time,
) (*keyspace.Keyspace, error) {
	var file bytes.Buffer
	w := NewWriter(&file, "", false, now)
	if err := w.Add(context.Background(), ks); err != nil {
		return nil, err
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	_, _, seed := ks.Params()
	c, err := read(&file, slots, cfg, now, func() uint64 { return seed })
	if err != nil {
		return nil, err
	}
	loaded := c.Shards[index]
	c.Shards[index] = nil
	c.Close()
	return loaded, nil
}
