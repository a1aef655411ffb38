package data

import (
	"encoding/binary"
	"unsafe"
)

// A record in an arena block has this layout:
//
//	byte 0     tag: 4 bits of kind and 3 of encoding (both caller-defined), 1 "has expiry" bit
//	bytes 1-3  access clock (caller-defined)
//	bytes 4-5  key length
//	bytes 6-7  value length
//	8 bytes    expiry, only if the tag's expiry bit is set
//	key, value
//
// A record larger than maxBlock is stored as a largeRecord instead.
const (
	smallHeader = 8
	expiryBytes = 8
	expiryFlag  = 0x80
	// ClockMask masks an access clock to its 24 bits.
	ClockMask = 1<<24 - 1
	tagBytes  = 4 // the tag and the clock form one word
)

// Alloc creates a record with the given tag, a copy of key and an uninitialized value of vlen bytes. The tag holds the
// kind and encoding and must be below 0x80. An expiry of 0 means none.
func (a *Arena) Alloc(tag byte, key []byte, vlen int, expiry int64) Ref {
	n := len(key) + vlen
	if expiry != 0 {
		n += expiryBytes
		tag |= expiryFlag
	}
	if smallHeader+n > maxBlock {
		return a.allocLarge(tag&^expiryFlag, key, vlen, expiry)
	}
	r := a.alloc(smallHeader + n)
	b := unsafe.Slice((*byte)(a.ptr(r)), smallHeader+n)
	binary.LittleEndian.PutUint64(b, uint64(tag)|uint64(len(key))<<32|uint64(vlen)<<48)
	rest := b[smallHeader:]
	if expiry != 0 {
		binary.LittleEndian.PutUint64(rest, uint64(expiry))
		rest = rest[expiryBytes:]
	}
	copy(rest, key)
	return r
}

// Free frees the record and invalidates r.
func (a *Arena) Free(r Ref) {
	if r&largeBit == 0 {
		a.release(r)
	} else {
		a.freeLarge(r)
	}
}

// head returns the first word of the record.
func (a *Arena) head(r Ref) *uint32 {
	if r&largeBit != 0 {
		return &a.largeAt(r).head
	}
	return (*uint32)(a.ptr(r))
}

// Tag returns the kind and encoding bits.
func (a *Arena) Tag(r Ref) byte { return byte(*a.head(r)) &^ expiryFlag }

// SetTag changes the kind and encoding bits.
func (a *Arena) SetTag(r Ref, tag byte) {
	h := a.head(r)
	*h = *h&^0x7F | uint32(tag&^expiryFlag)
}

// Clock returns the access clock.
func (a *Arena) Clock(r Ref) uint32 { return *a.head(r) >> 8 }

// SetClock sets the 24-bit access clock. It does not write to the record if the clock is unchanged.
func (a *Arena) SetClock(r Ref, clock uint32) {
	h := a.head(r)
	if word := *h&0xFF | clock<<8; word != *h {
		*h = word
	}
}

// Expiry returns the record's expiry, or 0 if it has none.
func (a *Arena) Expiry(r Ref) int64 {
	if r&largeBit != 0 {
		return a.largeAt(r).expiry
	}
	p := a.ptr(r)
	if *(*byte)(p)&expiryFlag == 0 {
		return 0
	}
	return *(*int64)(unsafe.Add(p, smallHeader))
}

// Key returns the record's key. The slice aliases the record and is valid until the record is freed or moved.
func (a *Arena) Key(r Ref) []byte {
	if r&largeBit != 0 {
		return a.largeAt(r).key
	}
	p := a.ptr(r)
	offset := uintptr(smallHeader)
	if *(*byte)(p)&expiryFlag != 0 {
		offset += expiryBytes
	}
	return unsafe.Slice((*byte)(unsafe.Add(p, offset)), int(*(*uint16)(unsafe.Add(p, 4))))
}

// Val returns the record's value. The slice aliases the record, may be written to, and is valid until the record is
// freed, resized or moved.
func (a *Arena) Val(r Ref) []byte {
	if r&largeBit != 0 {
		return a.largeAt(r).val
	}
	p := a.ptr(r)
	offset := uintptr(smallHeader) + uintptr(*(*uint16)(unsafe.Add(p, 4)))
	if *(*byte)(p)&expiryFlag != 0 {
		offset += expiryBytes
	}
	return unsafe.Slice((*byte)(unsafe.Add(p, offset)), int(*(*uint16)(unsafe.Add(p, 6))))
}

// ValWithCap returns the record's value as a slice whose capacity extends to the end of the block. The caller may
// modify or append to the slice, and must then pass it to Store.
func (a *Arena) ValWithCap(r Ref) []byte {
	val := a.Val(r)
	if r&largeBit != 0 {
		return val
	}
	end := unsafe.Add(a.ptr(r), a.Bytes(r))
	return unsafe.Slice(unsafe.SliceData(val),
		int(uintptr(end)-uintptr(unsafe.Pointer(unsafe.SliceData(val)))))[:len(val)]
}

// Store moves a record to a smaller block only if its unused space exceeds both 1/slackDivisor of the capacity and
// slackBytes. A value that alternately grows and shrinks, such as a queue, therefore stays in place.
const (
	slackDivisor = 4
	slackBytes   = 128
)

// Store makes b the record's value. b is either the result of ValWithCap, modified in place, or other memory, which is
// copied. The record may move, so Store returns its new Ref and value.
func (a *Arena) Store(r Ref, b []byte) (newRef Ref, val []byte) {
	buf := a.ValWithCap(r)
	inPlace := unsafe.SliceData(b) == unsafe.SliceData(buf)
	if inPlace && r&largeBit == 0 {
		*(*uint16)(unsafe.Add(a.ptr(r), 6)) = uint16(len(b))
		if cap(buf)-len(b) <= max(cap(buf)/slackDivisor, slackBytes) {
			return r, b
		}
	}
	newRef = a.Resize(r, len(b))
	val = a.Val(newRef)
	if !inPlace {
		copy(val, b)
	}
	return newRef, val
}

// Resize changes the length of the record's value to vlen, preserving the tag, clock, expiry, key and the leading bytes
// of the value. Added bytes are uninitialized. The record may move, in which case r is freed and the returned Ref
// replaces it.
func (a *Arena) Resize(r Ref, vlen int) Ref {
	if r&largeBit != 0 {
		return a.resizeLarge(r, vlen)
	}
	p := a.ptr(r)
	key := a.Key(r)
	need := smallHeader + len(key) + vlen
	expiry := a.Expiry(r)
	if expiry != 0 {
		need += expiryBytes
	}
	if need <= maxBlock && a.pages[r>>pageShift].class == int8(classOf[(need+unit-1)/unit]) {
		*(*uint16)(unsafe.Add(p, 6)) = uint16(vlen)
		return r
	}
	return a.Move(r, vlen, expiry)
}

// Move reallocates the record with a new value length and expiry, and frees r. An expiry of 0 means none.
func (a *Arena) Move(r Ref, vlen int, expiry int64) Ref {
	moved := a.Alloc(a.Tag(r), a.Key(r), vlen, expiry)
	a.SetClock(moved, a.Clock(r))
	copy(a.Val(moved), a.Val(r))
	a.Free(r)
	return moved
}

// SetExpiry sets the record's expiry, or removes it if expiry is 0. The record may move.
func (a *Arena) SetExpiry(r Ref, expiry int64) Ref {
	if r&largeBit != 0 {
		a.largeAt(r).expiry = expiry
		return r
	}
	if old := a.Expiry(r); old == 0 || expiry == 0 {
		if old == expiry {
			return r
		}
		return a.Move(r, len(a.Val(r)), expiry)
	}
	*(*int64)(unsafe.Add(a.ptr(r), smallHeader)) = expiry
	return r
}

// Bytes returns the memory that the record uses, including rounding to its block size.
func (a *Arena) Bytes(r Ref) int64 {
	if r&largeBit != 0 {
		return a.largeAt(r).bytes()
	}
	return int64(classUnits[a.pages[r>>pageShift].class]) * unit
}
