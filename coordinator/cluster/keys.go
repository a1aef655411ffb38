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
	noteEvery = 3 * time.Second
)

// noteKeys records how many keys this node's shards have, until the node stops.
func (c *Cluster) noteKeys() {
	ticker := time.NewTicker(noteEvery)
	defer ticker.Stop()
	var noted []catalog.Keys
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
		keys := []catalog.Keys{}
		for _, l := range hooks.Loads() {
			keys = append(keys, catalog.Keys{Shard: l.Shard, Keys: l.Keys})
		}
		if noted == nil || !slices.Equal(keys, noted) {
			noted = keys
			if err := c.nodeDir.writeKeys(keys); err != nil {
				c.o.Logger.Warn("cannot note how many keys there are", "error", err)
			}
		}
	}
}

func (h *nodeDir) writeKeys(keys []catalog.Keys) error {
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
func (h *nodeDir) readKeys() (keys []catalog.Keys) {
	b, err := os.ReadFile(filepath.Join(h.dir, keysFile))
	if err != nil || json.Unmarshal(b, &keys) != nil || len(keys) > catalog.MaxShards {
		return nil
	}
	return slices.DeleteFunc(keys, func(k catalog.Keys) bool { return k.Shard < 0 || k.Shard >= catalog.MaxShards })
}
