package engine

// Cached returns what was last passed to Cache for the command's key, or nil. Writes do not remove it, so the caller
// must check that it belongs to the current value.
func (c *Ctx) Cached() any {
	if node := c.engine.memory.node; node != nil {
		return node.cache.Get(c.cacheID())
	}
	return nil
}

// Cache keeps a result of the given size for later reads of the command's key, unless the engine is a workspace. The
// result must not change, nor refer to the value.
func (c *Ctx) Cache(result any, bytes int) {
	if node := c.engine.memory.node; node != nil {
		node.cache.Put(c.cacheID(), result, bytes)
	}
}

func (c *Ctx) cacheID() uint64 { return c.Key.Hash + uint64(c.Key.DB) }
