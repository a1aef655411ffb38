package locks

import "github.com/troupedb/troupe/shard/data"

// Prefetch begins to load what is so many pointers away from the table, from 1 on, and needed when a saga locks
// a few keys, or releases those that it has. The caller has prefetched what is nearer.
func (t *Table) Prefetch(owner uint64, depth int) {
	c := t.owners.Get(owner)
	if c == nil {
		c = t.spare
	}
	spare := t.keys.spare
	switch {
	case c == nil:
	case depth == 1:
		data.PrefetchAll(c)
		data.PrefetchSlice(t.keys.buckets)
		if c == t.spare {
			data.PrefetchAll(spare)
		}
	case depth == 2:
		if data.PrefetchSlice(c.keys); c == t.spare && spare != nil {
			data.PrefetchSlice(spare.name)
			data.PrefetchSlice(spare.sharers)
		}
	case depth == 3:
		for _, e := range c.keys {
			data.PrefetchAll(e)
		}
	}
}
