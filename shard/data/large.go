package data

import (
	"bytes"
	"slices"
	"unsafe"

	"github.com/troupedb/troupe/shard/data/bulk"
)

// largeRecord is a record larger than maxBlock. Its value may have spare capacity.
type largeRecord struct {
	head     uint32 // tag and access clock, laid out like the first word of a small record
	expiry   int64  // 0 if the record does not expire
	key, val []byte
	extent   *Extent // the extent that backs val, or nil if val is on the Go heap
}

func (a *Arena) largeAt(r Ref) *largeRecord { return &a.large[r&^largeBit] }

// extentOverhead is the heap memory used to track one extent: the Extent itself and its entry in the arena's map.
const extentOverhead = int64(unsafe.Sizeof(Extent{})) + 32

// bytes returns the memory that the record uses. For an extent, only the pages that hold the value count.
func (l *largeRecord) bytes() int64 {
	if l.extent != nil {
		return int64(cap(l.key)+(len(l.val)+extentPage-1)&^(extentPage-1)) + extentOverhead
	}
	return int64(cap(l.key) + cap(l.val))
}

// account adds a record's memory to the arena's counters, or subtracts it if sign is -1.
func (a *Arena) account(r Ref, sign int64) {
	n := sign * a.largeAt(r).bytes()
	a.used += n
	a.largeUsed += n
	if n >= HugeRecordBytes {
		a.huge = append(a.huge, r)
	} else if -n >= HugeRecordBytes {
		a.huge = slices.DeleteFunc(a.huge, func(other Ref) bool { return other == r })
	}
}

// HugeRecordBytes is the size from which one record can outweigh the rest of its shard.
const HugeRecordBytes = 64 << 20

// HugeRecords returns the records of at least HugeRecordBytes. The result is valid until the arena changes.
func (a *Arena) HugeRecords() []Ref { return a.huge }

// chargeLargeIndex updates the memory charged for the slices that track large records.
func (a *Arena) chargeLargeIndex() {
	size := int64(cap(a.large)-1)*int64(unsafe.Sizeof(largeRecord{})) + int64(cap(a.largeFree))*4
	a.heap += size - a.largeIndexBytes
	a.largeIndexBytes = size
}

func (a *Arena) allocLarge(tag byte, key []byte, vlen int, expiry int64) Ref {
	l := largeRecord{head: uint32(tag), expiry: expiry, key: bytes.Clone(key)}
	a.allocValue(&l, vlen, vlen)
	i := uint32(len(a.large))
	if k := len(a.largeFree); k > 0 {
		i = a.largeFree[k-1]
		a.largeFree = a.largeFree[:k-1]
		a.large[i] = l
	} else {
		a.large = append(a.large, l)
		a.chargeLargeIndex()
	}
	a.account(largeBit|Ref(i), 1)
	return largeBit | Ref(i)
}

// allocValue allocates a record's value with length vlen and at least the given capacity.
func (a *Arena) allocValue(l *largeRecord, vlen, capacity int) {
	l.extent = nil
	if capacity < MinExtentSize {
		// Unlike make, Grow rounds the capacity up to the size of the allocated block. An empty value must not be nil,
		// because a listpack.Value uses nil to mark an integer.
		l.val = slices.Grow([]byte{}, capacity)[:vlen]
		return
	}
	l.extent = NewExtent(capacity)
	l.val = l.extent.buf[:vlen]
	a.resources.addExtent(l.extent)
}

func (a *Arena) freeLarge(r Ref) {
	l := a.largeAt(r)
	a.account(r, -1)
	if l.extent != nil {
		a.resources.dropExtent(l.extent)
	}
	*l = largeRecord{}
	a.largeFree = append(a.largeFree, uint32(r&^largeBit))
	if len(a.largeFree) == len(a.large)-1 && len(a.largeFree) > maxIdleLargeSlots {
		a.releaseLargeIndex()
	}
	a.chargeLargeIndex()
}

// maxIdleLargeSlots is how many unused slots Arena.large may keep after the last large record is freed. Keeping them
// until the next Trim avoids reallocation when one value is repeatedly set and deleted.
const maxIdleLargeSlots = 16

// releaseLargeIndex frees the slots for large records. None of them may be in use.
func (a *Arena) releaseLargeIndex() {
	a.large, a.largeFree = make([]largeRecord, 1), nil
	a.chargeLargeIndex()
}

// maxCapacityFactor is how many times its length the capacity of a value may be after it has shrunk.
const maxCapacityFactor = 4

// resizeLarge implements Resize for a large record. When it grows the buffer, it adds a quarter of spare capacity, so
// that repeated appends take amortized constant time. If the extent is shared, the value is copied and the other
// references keep the original.
func (a *Arena) resizeLarge(r Ref, vlen int) Ref {
	l := a.largeAt(r)
	smallSize := smallHeader + len(l.key) + vlen
	if l.expiry != 0 {
		smallSize += expiryBytes
	}
	isOversized := vlen <= len(l.val) && vlen < cap(l.val)/maxCapacityFactor
	if smallSize <= maxBlock || isOversized && vlen < extentStep {
		return a.Move(r, vlen, l.expiry)
	}
	a.account(r, -1)
	if capacity := vlen; capacity > cap(l.val) || isOversized || a.Shared(r) {
		if capacity > cap(l.val) {
			capacity += capacity / 4
		}
		a.reallocValue(l, vlen, capacity)
	}
	l.val = l.val[:vlen]
	a.account(r, 1)
	return r
}

// reallocValue moves a record's value to new memory with length vlen and at least the given capacity.
func (a *Arena) reallocValue(l *largeRecord, vlen, capacity int) {
	old := *l
	a.allocValue(l, vlen, capacity)
	if old.extent == nil {
		bulk.Copy(l.val, old.val)
		return
	}
	old.extent.moveToExtent(l.val, old.val)
	a.resources.dropExtent(old.extent)
}

// Shared reports whether the record's value is in an extent with other references. A shared value must not be written
// to until Resize has made a private copy.
func (a *Arena) Shared(r Ref) bool {
	return r&largeBit != 0 && a.largeAt(r).extent != nil && a.largeAt(r).extent.refs.Load() > 1
}

// Reserve makes room for the record's value to grow to n bytes without being copied. The room takes no physical memory
// until it is used. Reserve does nothing if the value is not in an extent, because such a value is cheap to copy.
func (a *Arena) Reserve(r Ref, n int) {
	if r&largeBit != 0 && a.largeAt(r).extent != nil && n > cap(a.largeAt(r).val) {
		l := a.largeAt(r)
		a.reallocValue(l, len(l.val), n)
	}
}

// Reserved returns the capacity of the record's value if that is far beyond its length, and 0 otherwise. Only a value
// that is being stored in parts has so much capacity; see Reserve and SetShared.
func (a *Arena) Reserved(r Ref) int {
	if val := a.Val(r); r&largeBit != 0 && len(val) >= MinExtentSize && len(val) < cap(val)/maxCapacityFactor {
		return cap(val)
	}
	return 0
}

// AllocVal creates a record with the given key and value. If val has been offered by an extent (see Extent.Offer), the
// record adopts it. Otherwise val is copied.
func (a *Arena) AllocVal(tag byte, key, val []byte, expiry int64) Ref {
	if len(val) >= MinExtentSize {
		if e := acquireOffered(val); e != nil {
			return a.adoptExtent(a.allocLarge(tag, key, 0, expiry), e, val)
		}
	}
	r := a.Alloc(tag, key, len(val), expiry)
	copy(a.Val(r), val)
	return r
}

// SetVal replaces the record's value with val, which is adopted or copied as in AllocVal. The record may move, so
// SetVal returns its new Ref.
func (a *Arena) SetVal(r Ref, val []byte) Ref {
	if len(val) >= MinExtentSize {
		if e := acquireOffered(val); e != nil {
			return a.adoptExtent(r, e, val)
		}
	}
	r = a.Resize(r, len(val))
	copy(a.Val(r), val)
	return r
}

// adoptExtent is like setExtent for a value that has been offered, which must not grow into the rest of e.
func (a *Arena) adoptExtent(r Ref, e *Extent, val []byte) Ref {
	from := int(uintptr(unsafe.Pointer(unsafe.SliceData(val))) - uintptr(unsafe.Pointer(unsafe.SliceData(e.buf))))
	return a.setExtent(r, e, e.buf[from:from+len(val):from+len(val)])
}

// setExtent makes val, which lies in e, the record's value, and returns the record's new Ref. The caller's reference
// to e passes to the record.
func (a *Arena) setExtent(r Ref, e *Extent, val []byte) Ref {
	if r&largeBit == 0 {
		small := r
		r = a.allocLarge(a.Tag(small), a.Key(small), 0, a.Expiry(small))
		a.SetClock(r, a.Clock(small))
		a.Free(small)
	}
	l := a.largeAt(r)
	a.account(r, -1)
	if l.extent != nil {
		a.resources.dropExtent(l.extent)
	}
	l.extent, l.val = e, val
	a.resources.addExtent(e)
	a.account(r, 1)
	return r
}
