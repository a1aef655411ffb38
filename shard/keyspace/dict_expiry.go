package keyspace

import (
	"math"
	"unsafe"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/ranktree"
)

// This file implements the expiry of a large hash's fields. Each expiry is stored in its field's record.

// Member implements ranktree.Members.
func (d *Dict) Member(ref uint32) []byte { return d.ks.Arena.Key(data.Ref(ref)) }

// FirstExpiry returns the earliest expiry of an element in Unix milliseconds, or 0 if no element has one.
func (d *Dict) FirstExpiry() int64 { return d.expiryAt(0) }

// ExpiredLen returns the number of elements that expire by cutoff, in Unix milliseconds.
func (d *Dict) ExpiredLen(cutoff int64) int {
	if !hasPassed(d.FirstExpiry(), cutoff) {
		return 0
	}
	return d.expiries.RankScore(float64(cutoff), true)
}

// HasExpired reports whether the element in record r has expired.
func (d *Dict) HasExpired(r data.Ref) bool {
	return hasPassed(d.ks.Arena.Expiry(r), d.ks.FieldCutoff())
}

// expiryAt returns the expiry with the given rank, where 0 is the earliest and -1 the latest. It returns 0 if no
// element has an expiry.
func (d *Dict) expiryAt(rank int) int64 {
	if d.expiries == nil {
		return 0
	}
	it := d.expiries.At(rank)
	return d.ks.Arena.Expiry(data.Ref(it.Ref()))
}

// SetWithExpiry is like Set, but gives the element an expiry in Unix milliseconds, or none if expiry is 0.
func (d *Dict) SetWithExpiry(name, val []byte, expiry int64) (created bool) {
	a, sum := d.ks.Arena, d.ks.HashOf(name)
	r := d.table.Find(a, sum, name)
	d.ks.WillSet(d, sum, name, r)
	if created = r == 0; created {
		r = a.AllocVal(0, name, val, expiry)
		d.table.Insert(a, d.ks.hash, sum, r)
		d.ks.SetLen(&d.Link, d.Len())
	} else {
		d.untrack(r)
		r = d.replace(sum, r, a.SetExpiry(a.SetVal(r, val), expiry))
	}
	d.track(r)
	return created
}

// SetExpiry sets the expiry of the element in record r, or removes it if expiry is 0. r is invalid afterwards.
func (d *Dict) SetExpiry(r data.Ref, expiry int64) {
	name := d.ks.Arena.Key(r)
	sum := d.ks.HashOf(name)
	d.ks.WillSet(d, sum, name, r)
	d.untrack(r)
	d.track(d.replace(sum, r, d.ks.Arena.SetExpiry(r, expiry)))
}

// replace updates the table after an element's record may have moved from r to newRef, which it returns.
func (d *Dict) replace(sum uint64, r, newRef data.Ref) data.Ref {
	if newRef != r {
		d.table.Replace(sum, r, newRef)
	}
	return newRef
}

// untrack takes record r out of d.expiries before it is moved or freed. A call of track or settle must follow.
func (d *Dict) untrack(r data.Ref) {
	if expiry := d.ks.Arena.Expiry(r); expiry != 0 {
		d.expiries.Delete(float64(expiry), d.ks.Arena.Key(r))
	}
}

// track adds record r to d.expiries if it has an expiry.
func (d *Dict) track(r data.Ref) {
	if expiry := d.ks.Arena.Expiry(r); expiry != 0 {
		if d.expiries == nil {
			d.expiries = ranktree.New(d)
		}
		d.expiries.Insert(float64(expiry), uint32(r))
	}
	d.settle()
}

// settle updates the memory accounting and the field index after a change to d.expiries, and frees it if it is empty.
func (d *Dict) settle() {
	size := data.HeapSize(unsafe.Sizeof(*d))
	if d.expiries != nil && d.expiries.Len() > 0 {
		size += int64(d.expiries.MemBytes())
	} else {
		d.expiries = nil
	}
	d.ks.SetHeapBytes(&d.Link, size)
	if d.ref != 0 && d.ks.HasExpiringFields(d.ref) != (d.expiries != nil) {
		d.ks.IndexFields(d.ks.keyOfObject(d), d.ref)
	}
}

// expiring returns o as a Dict if it is a hash with expiring fields, and nil otherwise.
func expiring(o Object) *Dict {
	if d, ok := o.(*Dict); ok && d.expiries != nil {
		return d
	}
	return nil
}

// putElement sets an element of o with an expiry, which is 0 for none. It returns false if the element is invalid.
func putElement(o NamedObject, name, val []byte, expiry uint64) bool {
	if expiry == 0 {
		return o.Put(name, val)
	}
	d, ok := o.(*Dict)
	if !ok || d.kind != Hash || expiry > math.MaxInt64 {
		return false
	}
	d.SetWithExpiry(name, val, int64(expiry))
	return true
}
