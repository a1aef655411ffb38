package engine

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/glob"
	"github.com/troupedb/troupe/shard/reply"
)

// What the steps of programs over whole shards, and of WATCH, need of the engine.

// Watch adds a watcher to the key, and returns its version, for Unchanged.
func (c *Ctx) Watch() (version uint64) { return c.engine.Watch(&c.Key) }

// Unwatch ends one watch of the key.
func (c *Ctx) Unwatch() { c.engine.Unwatch(&c.Key) }

// Unchanged tells whether the key has not changed since that version.
func (c *Ctx) Unchanged(version uint64) bool { return c.engine.Unchanged(&c.Key, version) }

// WriteKeys appends the names of a database's keys that match a pattern, each as a bulk,
// and returns how many there are.
func (e *Engine) WriteKeys(w *reply.Writer, db int, pattern []byte) (n int) {
	everything := string(pattern) == "*"
	e.KS.Scan(db, 0, e.KS.Len(db), func(r data.Ref) {
		if name := e.KS.Arena.Key(r); everything || glob.Match(pattern, name, false) {
			w.Bulk(name)
			n++
		}
	})
	return n
}

// Flush empties a database of this shard. Its watched keys count as changed.
func (c *Ctx) Flush(db int) {
	c.engine.TouchDB(db, db)
	c.engine.tracking.clearForFlush(c.KS)
	c.engine.Changes += uint64(c.KS.Flush(db))
	c.engine.MarkDBReady(db)
}

// SwapDB exchanges two databases of this shard. Watches and waiters stay with the name of their key in
// its database, which now has the other value.
func (c *Ctx) SwapDB(a, b int) {
	c.engine.Changes++
	if a == b {
		return
	}
	c.engine.TouchDB(a, b)
	c.engine.TouchDB(b, a)
	c.engine.tracking.clearForFlush(c.KS)
	c.KS.Swap(a, b)
	c.engine.MarkDBReady(a)
	c.engine.MarkDBReady(b)
}
