package list

import (
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/data/quicklist"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

const (
	// maxPack is the maximum size, in bytes, of a list that is stored in its key's record. It leaves room for a typical
	// key name in the arena's largest block, and bounds the bytes that a push at the head has to move.
	maxPack = 3800
	// maxEntryOverhead is an upper bound on the listpack overhead of one element.
	maxEntryOverhead = 10
)

// fitsPack reports whether the list can stay in its record after adding n elements with the given total size.
func (l *List) fitsPack(cfg *engine.Config, n, bytes int) bool {
	return FitsPack(cfg, l.pack, n, bytes)
}

// FitsPack reports whether the list encoded as p can remain a listpack after adding n elements with the given total
// size.
func FitsPack(cfg *engine.Config, p listpack.Pack, n, bytes int) bool {
	return len(p)+bytes+n*maxEntryOverhead <= maxPack && !quicklist.ExceedsPlainThreshold(bytes) &&
		(cfg.ListMaxSize < 0 || p.Len()+n <= cfg.ListMaxSize)
}

// Push pushes vals onto the given end, in order.
func (l *List) Push(cfg *engine.Config, side end, vals ...[]byte) {
	if l.long == nil {
		bytes := 0
		for _, v := range vals {
			bytes += len(v)
		}
		if l.fitsPack(cfg, len(vals), bytes) {
			l.pushPacked(side, vals)
			return
		}
		l.convertToLong(cfg)
	}
	l.long.Push(l.ks, side, vals...)
}

func (l *List) pushPacked(side end, vals [][]byte) {
	l.edit()
	for _, v := range vals {
		e := listpack.Str(v)
		l.pack = l.ks.GrowPacked(l.pack, e.Size())
		off := l.pack.End()
		if side == left {
			off = listpack.Start
		}
		l.pack = l.pack.Splice(off, 0, e)
	}
	l.store()
}

// edit prepares the listpack for modification. It must be followed by store.
func (l *List) edit() {
	if l.ref != 0 {
		l.pack = l.ks.EditPacked(l.key, l.ref)
		return
	}
	l.pack = listpack.Init(l.ks.GrowPacked(nil, maxPack))
}

func (l *List) store() {
	if l.ref != 0 {
		l.ref, l.pack = l.ks.StorePacked(l.key, l.ref, l.pack)
		return
	}
	l.ref = l.ks.PutPacked(l.key, 0, keyspace.List, l.pack, 0)
	l.pack = l.ks.Arena.Val(l.ref)
}

// convertToLong converts the list from a listpack to a Long.
func (l *List) convertToLong(cfg *engine.Config) {
	long := New(cfg.ListMaxSize)
	var digits [num.MaxIntLen]byte
	for c := l.cursorFrom(left); c.Valid(); c.Next() {
		v := c.Value()
		if v.IsInt() {
			v.Str = num.AppendInt(digits[:0], v.Int)
		}
		long.items.PushBack(v.Str)
	}
	long.charge(l.ks)
	if l.ref != 0 {
		l.ks.EditPacked(l.key, l.ref) // records the old value for undo
		l.ref = l.ks.ConvertToObject(l.key, l.ref, long)
	} else {
		l.ref = l.ks.PutObject(l.key, 0, long, 0)
	}
	l.pack, l.long = nil, long
}

// Drop removes n elements from the given end. n must not exceed Len.
func (l *List) Drop(side end, n int) {
	switch {
	case n == 0:
	case l.long != nil:
		l.long.Drop(l.ks, side, n)
	default:
		l.edit()
		if side == left {
			l.pack = l.pack.DeleteRange(0, n)
		} else {
			l.pack = l.pack.DeleteRange(-n, n)
		}
		l.store()
	}
}

// Set replaces element i and reports whether it exists. A negative i counts from the end.
func (l *List) Set(cfg *engine.Config, i int, val []byte) bool {
	if l.long == nil {
		off := l.pack.Seek(i)
		if off == listpack.None {
			return false
		}
		if l.fitsPack(cfg, 0, len(val)+maxEntryOverhead) {
			l.edit()
			e, old := listpack.Str(val), listpack.SizeAt(l.pack[off:])
			l.pack = l.ks.GrowPacked(l.pack, e.Size()-old)
			l.pack = l.pack.Splice(off, old, e)
			l.store()
			return true
		}
		l.convertToLong(cfg)
	}
	return l.long.Set(l.ks, i, val)
}

// Insert inserts val before or after the first element equal to pivot, and reports whether there is such an element.
func (l *List) Insert(cfg *engine.Config, pivot, val []byte, after bool) bool {
	if l.long == nil {
		off := l.pack.Find(l.pack.First(), pivot, 0)
		if off == listpack.None {
			return false
		}
		if l.fitsPack(cfg, 1, len(val)) {
			l.edit()
			e := listpack.Str(val)
			l.pack = l.ks.GrowPacked(l.pack, e.Size())
			if after {
				l.pack = l.pack.InsertAfter(off, val)
			} else {
				l.pack = l.pack.InsertBefore(off, val)
			}
			l.store()
			return true
		}
		l.convertToLong(cfg)
	}
	return l.long.Insert(l.ks, pivot, val, after)
}

// Remove removes up to limit elements equal to val, starting at the given end, and returns the number removed. If limit
// is not positive, it removes all of them.
func (l *List) Remove(val []byte, from end, limit int64) (removed int64) {
	if l.long != nil {
		return l.long.Remove(l.ks, val, from, limit)
	}
	want := newNeedle(val)
	for c := l.cursorFrom(from); c.Valid() && (limit <= 0 || removed < limit); {
		if !want.matches(c.Value()) {
			c.step(from)
			continue
		}
		if removed == 0 {
			l.edit()
		}
		l.pack = l.pack.Delete(c.off, 1)
		removed++
		c.pack = l.pack
		if from == right {
			c.off = l.pack.Prev(c.off)
		} else if c.off == len(l.pack)-1 {
			c.off = listpack.None
		}
	}
	if removed > 0 {
		l.store()
	}
	return removed
}
