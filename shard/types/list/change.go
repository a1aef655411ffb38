package list

import (
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/data/quicklist"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

const (
	// maxPack is the size in bytes up to which a list stands in its key's record: most
	// blocks of the arena that are large enough for it have room for the key too, and to
	// push at its front moves no more.
	maxPack = 3800
	// overhead is more than an element takes in a pack beside its text.
	overhead = 10
)

// admits tells whether n more elements, of so many bytes together, leave the list short
// enough for its record.
func (l *List) fitsPack(cfg *engine.Config, n, bytes int) bool {
	return FitsPack(cfg, l.pack, n, bytes)
}

// Admits tells whether a list that is this pack may get n more elements, of so many bytes together, and still be
// one.
func FitsPack(cfg *engine.Config, p listpack.Pack, n, bytes int) bool {
	return len(p)+bytes+n*overhead <= maxPack && !quicklist.ExceedsPlainThreshold(bytes) && (cfg.ListMaxSize < 0 || p.Len()+n <= cfg.ListMaxSize)
}

// Push puts vals at an end, one after the other.
func (l *List) Push(cfg *engine.Config, at end, vals ...[]byte) {
	if l.long == nil {
		bytes := 0
		for _, v := range vals {
			bytes += len(v)
		}
		if l.fitsPack(cfg, len(vals), bytes) {
			l.pushPacked(at, vals)
			return
		}
		l.convertToLong(cfg)
	}
	l.long.Push(l.ks, at, vals...)
}

func (l *List) pushPacked(at end, vals [][]byte) {
	l.edit()
	for _, v := range vals {
		e := listpack.Str(v)
		l.pack = l.ks.GrowPacked(l.pack, e.Size())
		off := l.pack.End()
		if at == left {
			off = listpack.Start
		}
		l.pack = l.pack.Splice(off, 0, e)
	}
	l.store()
}

// edit begins a change of the pack, which ends with store.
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

// enlarge makes a long list of a short one.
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
		l.ks.EditPacked(l.key, l.ref) // so that it can be undone
		l.ref = l.ks.ConvertToObject(l.key, l.ref, long)
	} else {
		l.ref = l.ks.PutObject(l.key, 0, long, 0)
	}
	l.pack, l.long = nil, long
}

// Drop takes n elements, at most Len, off an end.
func (l *List) Drop(at end, n int) {
	switch {
	case n == 0:
	case l.long != nil:
		l.long.Drop(l.ks, at, n)
	default:
		l.edit()
		if at == left {
			l.pack = l.pack.DeleteRange(0, n)
		} else {
			l.pack = l.pack.DeleteRange(-n, n)
		}
		l.store()
	}
}

// Set replaces element i, from the end if negative, and tells whether it exists.
func (l *List) Set(cfg *engine.Config, i int, val []byte) bool {
	if l.long == nil {
		off := l.pack.Seek(i)
		if off == listpack.None {
			return false
		}
		if l.fitsPack(cfg, 0, len(val)+overhead) {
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

// Insert puts val before or behind the first element that equals pivot, and
// tells whether there is one.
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

// Remove takes out the elements that equal val: the limit of them that are
// nearest to an end, or all if limit is not positive. It returns how many.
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
