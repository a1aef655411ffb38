package locks

import "github.com/troupedb/troupe/shard/data"

// Prefetch starts loading one level of the memory that a saga needs to lock a few keys or release its locks. depth,
// starting at 1, is the number of pointers between the table and that level. The caller must already have prefetched
// the lower depths.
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
		data.PrefetchSlice(c.keys)
		if c == t.spare && spare != nil {
			data.PrefetchSlice(spare.name)
			data.PrefetchSlice(spare.sharers)
		}
	case depth == 3:
		for _, e := range c.keys {
			data.PrefetchAll(e)
		}
	}
}
