package engine

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/glob"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

// This file holds the operations needed by WATCH and by saga steps that work on a whole shard.

// Watch adds a watcher to the key and returns the version to pass to Unchanged.
func (c *Ctx) Watch() (version uint64) { return c.engine.Watch(&c.Key) }

// Unwatch releases a watch, given the version that Watch returned.
func (c *Ctx) Unwatch(version uint64) { c.engine.Unwatch(&c.Key, version) }

// Unchanged reports whether the key is unchanged since Watch returned version.
func (c *Ctx) Unchanged(version uint64) bool { return c.engine.Unchanged(&c.Key, version) }

// WriteKeys writes the names of the keys in db that match pattern as bulk strings, and returns how many it wrote.
func (e *Engine) WriteKeys(w *reply.Writer, db int, pattern []byte) (n int) {
	matchAll := string(pattern) == "*"
	e.KS.Walk(db, func(r data.Ref) {
		if name := e.KS.Arena.Key(r); matchAll || glob.Match(pattern, name, false) {
			e.noteExpiry(r)
			w.Bulk(name)
			n++
		}
	})
	return n
}

// FlushDB empties a database on this shard. Its watched keys count as changed.
func (c *Ctx) FlushDB(db int) {
	c.engine.watches.touchDB(c.KS, db, db)
	c.engine.tracking.clearForFlush(c.KS)
	c.engine.Changes += uint64(c.KS.Flush(db))
	c.engine.blocked.markDBReady(c.KS, db)
}

// SwapDB swaps two databases on this shard. Watches and waiters stay with their database number and key name, and so
// now refer to the other database's value.
func (c *Ctx) SwapDB(a, b int) {
	c.engine.Changes++
	if a == b {
		return
	}
	c.engine.watches.touchDB(c.KS, a, b)
	c.engine.watches.touchDB(c.KS, b, a)
	c.engine.tracking.clearForFlush(c.KS)
	c.KS.Swap(a, b)
	c.engine.blocked.markDBReady(c.KS, a)
	c.engine.blocked.markDBReady(c.KS, b)
}

// Imported tells watchers and blocked clients which keys the operations in ops have changed. It publishes no keyspace
// events.
func (c *Ctx) Imported(ops []byte) {
	e := c.engine
	if e.watches.len() == 0 && e.blocked.len() == 0 {
		return
	}
	mark := func(db int, name []byte) {
		var k keyspace.Key
		c.KS.Key(&k, db, name)
		e.watches.touch(c.KS, &k)
		e.blocked.markReady(&k)
	}
	var op keyspace.Op
	for n := op.Parse(ops); n > 0; n = op.Parse(ops) {
		if op.Scope == keyspace.OnKey {
			mark(op.DB, op.Key)
		}
		if op.Renamed {
			mark(op.NewDB, op.NewKey)
		}
		ops = ops[n:]
	}
}
