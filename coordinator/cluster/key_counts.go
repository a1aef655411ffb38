package cluster

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/troupedb/troupe/coordinator/catalog"
)

// A node's data is lost with its process. The leader knows how many keys that were, unless all nodes end at
// once. So a node with a directory also records the number there.
const (
	keysFile = "keys.json"
	// noteEvery is how old the record may be. It need not be exact.
	keyCountInterval = 3 * time.Second
)

// noteKeys records how many keys this node's shards have, until the node stops.
func (c *Cluster) recordKeyCounts() {
	ticker := time.NewTicker(keyCountInterval)
	defer ticker.Stop()
	var recorded []catalog.KeyCount
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-ticker.C:
		}
		hooks := c.hooks.Load()
		if hooks == nil {
			continue
		}
		keys := []catalog.KeyCount{}
		for _, l := range hooks.Loads() {
			keys = append(keys, catalog.KeyCount{Shard: l.Shard, Keys: l.Keys})
		}
		if recorded == nil || !slices.Equal(keys, recorded) {
			recorded = keys
			if err := c.nodeDir.writeKeys(keys); err != nil {
				c.opts.Logger.Warn("cannot note how many keys there are", "error", err)
			}
		}
	}
}

func (h *nodeDir) writeKeys(keys []catalog.KeyCount) error {
	b, err := json.Marshal(keys)
	if err != nil {
		return err
	}
	name := filepath.Join(h.dir, keysFile)
	if err := os.WriteFile(name+".new", b, 0o600); err != nil {
		return err
	}
	return os.Rename(name+".new", name)
}

// readKeys returns the last process's record, nothing if it cannot be read.
func (h *nodeDir) readKeys() (keys []catalog.KeyCount) {
	b, err := os.ReadFile(filepath.Join(h.dir, keysFile))
	if err != nil || json.Unmarshal(b, &keys) != nil || len(keys) > catalog.MaxShards {
		return nil
	}
	return slices.DeleteFunc(keys, func(k catalog.KeyCount) bool { return k.Shard < 0 || k.Shard >= catalog.MaxShards })
}
