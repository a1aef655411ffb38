package keyspace

import (
	"unsafe"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/ranktree"
)

// Dict is a large hash or set, stored as a table of records. For a hash, each record holds a field and its value. For a
// set, it holds only a member.
type Dict struct {
	Link
	ks    *Keyspace
	table data.Table
	// expiries orders the records that have an expiry by that time. It is nil if there are none.
	expiries *ranktree.Tree
}

var _ TableObject = (*Dict)(nil)

// NewDict returns an empty hash or set that allocates from the arena of ks.
func NewDict(ks *Keyspace, kind Kind) *Dict {
	d := &Dict{Link: Link{kind: kind}, ks: ks}
	ks.SetHeapBytes(&d.Link, data.HeapSize(unsafe.Sizeof(*d)))
	return d
}

// Kind implements Object.
func (d *Dict) Kind() Kind { return d.kind }

// Encoding implements Object.
func (*Dict) Encoding() string { return "hashtable" }

// Len implements Object.
func (d *Dict) Len() int { return d.table.Len() }

// memSampleSize is the number of records from which MemBytes extrapolates.
const memSampleSize = 64

// MemBytes implements Object. Like Redis, it extrapolates from the sizes of the first few records.
func (d *Dict) MemBytes() int64 {
	seen, bytes := int64(0), int64(0)
	d.table.Each(func(r data.Ref) bool {
		seen++
		bytes += d.ks.Arena.Bytes(r)
		return seen < memSampleSize
	})
	return d.heapBytes + d.table.MemBytes() + bytes*int64(d.table.Len())/max(seen, 1)
}

// Find returns an element's record, or 0 if the element does not exist.
func (d *Dict) Find(name []byte) data.Ref { return d.table.Find(d.ks.Arena, d.ks.HashOf(name), name) }

// Get returns an element's value as a view that is valid until the next change.
func (d *Dict) Get(name []byte) (val []byte, ok bool) {
	r := d.table.Find(d.ks.Arena, d.ks.HashOf(name), name)
	if r == 0 {
		return nil, false
	}
	return d.ks.Arena.Val(r), true
}

// Record returns the name and value of the table's record r, without copying them.
func (d *Dict) Record(r data.Ref) (name, val []byte) { return d.ks.Arena.Key(r), d.ks.Arena.Val(r) }

// Each calls f for each element until f returns false. f must not modify the Dict.
func (d *Dict) Each(f func(name, val []byte) bool) {
	d.table.Each(func(r data.Ref) bool { return f(d.Record(r)) })
}

// AddUnobserved adds an element without reporting the change to the journal or observers. Use it only on a Dict that is
// not stored under a key yet. It returns false if the element already exists.
func (d *Dict) AddUnobserved(name, val []byte) (added bool) {
	sum := d.ks.HashOf(name)
	if d.table.Find(d.ks.Arena, sum, name) != 0 {
		return false
	}
	d.add(sum, name, val)
	return true
}

// Add adds an element. If the element already exists, it changes nothing and returns false.
func (d *Dict) Add(name, val []byte) (added bool) {
	sum := d.ks.HashOf(name)
	if d.table.Find(d.ks.Arena, sum, name) != 0 {
		return false
	}
	d.ks.WillSet(d, sum, name, 0)
	d.add(sum, name, val)
	return true
}

// Set sets the value of an element, removes its expiry, and reports whether the element is new. An existing value of
// about the same length is overwritten in place.
func (d *Dict) Set(name, val []byte) (created bool) {
	if d.expiries != nil {
		return d.SetWithExpiry(name, val, 0)
	}
	a, sum := d.ks.Arena, d.ks.HashOf(name)
	r := d.table.Find(a, sum, name)
	d.ks.WillSet(d, sum, name, r)
	if r == 0 {
		d.add(sum, name, val)
		return true
	}
	d.replace(sum, r, a.SetVal(r, val))
	return false
}

// add inserts an element that does not exist yet. The tag of its record is unused.
func (d *Dict) add(sum uint64, name, val []byte) {
	r := d.ks.Arena.AllocVal(0, name, val, 0)
	d.table.Insert(d.ks.Arena, d.ks.hash, sum, r)
	d.ks.SetLen(&d.Link, d.Len())
}

// Delete removes an element and reports whether it existed.
func (d *Dict) Delete(name []byte) bool {
	sum := d.ks.HashOf(name)
	r := d.table.Find(d.ks.Arena, sum, name)
	if r == 0 {
		return false
	}
	d.ks.WillSet(d, sum, name, r)
	if d.expiries != nil {
		d.untrack(r)
		d.settle()
	}
	d.remove(r, sum)
	d.ks.SetLen(&d.Link, d.Len())
	return true
}

func (d *Dict) remove(r data.Ref, sum uint64) {
	d.table.Remove(d.ks.Arena, d.ks.hash, sum, r)
	d.ks.Arena.Free(r)
}

// Release implements Object.
func (d *Dict) Release(n int) bool {
	d.expiries = nil
	refs := make([]data.Ref, 0, min(n, d.table.Len()))
	d.table.Each(func(r data.Ref) bool {
		if len(refs) == n {
			return false
		}
		d.ks.Arena.Prefetch(r)
		refs = append(refs, r)
		return true
	})
	for _, r := range refs {
		d.remove(r, d.ks.HashOf(d.ks.Arena.Key(r)))
	}
	return d.table.Len() == 0
}

// Relocate implements Relocator.
func (d *Dict) Relocate(pos uint64) (next uint64, visited int) {
	return d.table.Relocate(d.ks.Arena, pos, func(_, to data.Ref) {
		if expiry := d.ks.Arena.Expiry(to); expiry != 0 {
			d.expiries.Replace(float64(expiry), uint32(to))
		}
	})
}

// Table implements TableObject.
func (d *Dict) Table() *data.Table { return &d.table }

// Put implements TableObject. It rejects a set member that has a value.
func (d *Dict) Put(name, val []byte) bool {
	if d.kind == Set && len(val) > 0 {
		return false
	}
	d.Set(name, val)
	return true
}

// Drop implements TableObject.
func (d *Dict) Drop(name []byte) { d.Delete(name) }
