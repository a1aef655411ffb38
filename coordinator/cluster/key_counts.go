package cluster

import (
	"bytes"
	"time"

	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// When a process dies with in-memory data, the leader normally knows from heartbeats how many keys were lost. That
// fails if all nodes stop at once, so a node with a directory also saves its key counts there.
const (
	keysFile = "keys.pb"
	// keyCountInterval is how often the counts are saved. They do not need to be exact.
	keyCountInterval = 3 * time.Second
)

// recordKeyCounts periodically saves the key counts of this node's shards, until the node stops.
func (ld *localData) recordKeyCounts() {
	ticker := ld.opts.Clock.NewSharedTicker(keyCountInterval)
	defer ticker.Stop()
	var recorded []byte
	for {
		select {
		case <-ld.tasks.ctx.Done():
			return
		case <-ticker.C:
		}
		node := ld.self.serving.Load()
		if node == nil {
			continue
		}
		var counts troupev1.KeyCounts
		for _, l := range node.ShardLoads() {
			counts.Shards = append(counts.Shards, &troupev1.CatalogKeys{Shard: uint32(l.Shard), Keys: l.Keys})
		}
		if b := troupev1.Encode(&counts); recorded == nil || !bytes.Equal(b, recorded) {
			recorded = b
			if err := ld.self.dir.writeUnsynced(keysFile, b); err != nil {
				ld.opts.Logger.Warn("cannot save key counts", "error", err)
			}
		}
	}
}

// readKeys returns the key counts that the previous incarnation saved, or nil if they cannot be read.
func (nd *nodeDir) readKeys() (keys []catalog.KeyCount) {
	var counts troupev1.KeyCounts
	b, err := nd.files.ReadFile(keysFile)
	if err != nil || troupev1.Decode(b, &counts) != nil || len(counts.Shards) > catalog.MaxShards {
		return nil
	}
	for _, k := range counts.Shards {
		if k.Shard < catalog.MaxShards {
			keys = append(keys, catalog.KeyCount{Shard: int(k.Shard), Keys: k.Keys})
		}
	}
	return keys
}
