package cluster

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/troupedb/troupe/coordinator/catalog"
)

// When a process dies with in-memory data, the leader normally knows from heartbeats how many keys were lost. That
// fails if all nodes stop at once, so a node with a directory also saves its key counts there.
const (
	keysFile = "keys.json"
	// keyCountInterval is how often the counts are saved. They do not need to be exact.
	keyCountInterval = 3 * time.Second
)

// recordKeyCounts periodically saves the key counts of this node's shards, until the node stops.
func (ld *localData) recordKeyCounts() {
	ticker := ld.opts.Clock.NewSharedTicker(keyCountInterval)
	defer ticker.Stop()
	var recorded []catalog.KeyCount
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
		keys := []catalog.KeyCount{}
		for _, l := range node.ShardLoads() {
			keys = append(keys, catalog.KeyCount{Shard: l.Shard, Keys: l.Keys})
		}
		if recorded == nil || !slices.Equal(keys, recorded) {
			recorded = keys
			if err := ld.self.dir.writeUnsynced(keysFile, keys); err != nil {
				ld.opts.Logger.Warn("cannot save key counts", "error", err)
			}
		}
	}
}

// readKeys returns the key counts that the previous incarnation saved, or nil if they cannot be read.
func (nd *nodeDir) readKeys() (keys []catalog.KeyCount) {
	b, err := nd.files.ReadFile(keysFile)
	if err != nil || json.Unmarshal(b, &keys) != nil || len(keys) > catalog.MaxShards {
		return nil
	}
	return slices.DeleteFunc(keys, func(k catalog.KeyCount) bool { return k.Shard < 0 || k.Shard >= catalog.MaxShards })
}
