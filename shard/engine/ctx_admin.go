package engine

// This file holds accessors for code that works on the engine itself rather than on a key.

// Engine returns the engine on which the command is running, for commands that inspect the shard.
func (c *Ctx) Engine() *Engine { return c.engine }

// Random returns the next number from the shard's random number generator.
func (e *Engine) Random() uint64 { return e.rand.Uint64() }
