package engine

// What INFO needs of the engine.

// Engine returns the shard that the command runs on, for commands that describe it.
func (c *Ctx) Engine() *Engine { return c.engine }

// Random returns one of the shard's random numbers.
func (e *Engine) Random() uint64 { return e.rand.Uint64() }

// Crowd returns how many keys are watched and how many have blocked clients.
func (e *Engine) WatchedAndBlocked() (watched, waiting int) { return len(e.watched), len(e.waiting) }
