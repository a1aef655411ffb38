package dump

import (
	"bytes"
	"context"

	"github.com/troupedb/troupe/shard/engine"
)

// Reload encodes a shard's keys as RDB and loads them back. The caller must hold the shard's mailbox lock.
func Reload(e *engine.Engine, index, shards int, cfg *engine.Config) error {
	var file bytes.Buffer
	w := NewWriter(&file, "", false)
	if err := w.Add(context.Background(), e.KS); err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		return err
	}
	c, err := Read(&file, shards, cfg)
	if err != nil {
		return err
	}
	if e.Reload(c.Shards[index]) {
		c.Shards[index] = nil
	}
	c.Close()
	return nil
}
