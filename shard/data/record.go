package data

import (
	"encoding/binary"
	"unsafe"
)

// A record is, in an arena block:
//
//	byte 0     tag: 4 bits of kind, 3 of encoding (the owner's), 1 "has expiry"
//	bytes 1-3  access clock (the owner's), 24 bits
//	bytes 4-5  key length    bytes 6-7  value length
//	8 bytes    expiry, if the tag says so
//	key, value
//
// A record over maxBlock is a largeRecord.
const (
	smallHeader = 8
	expiryBytes = 8
	expiryFlag  = 0x80
	// ClockMask keeps an access clock to its 24 bits.
	ClockMask = 1<<24 - 1
	tagBytes  = 4 // tag and clock, one word
)

// Alloc makes a record with the given tag (kind and encoding, below 0x80), a
// copy of key, and room for a value of vlen bytes. expiry ≠ 0 is kept too.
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

// Free gives the record's memory back; r is invalid afterwards.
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

// SetClock changes the access clock, 24 bits. A record that has it already is
// not written to.
func (a *Arena) SetClock(r Ref, clock uint32) {
	h := a.head(r)
	if word := *h&0xFF | clock<<8; word != *h {
		*h = word
	}
}

// Expiry returns the expiry kept in the record, 0 if it has none.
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

// Key returns the record's key: a view, valid until the record is freed.
func (a *Arena) Key(r Ref) []byte {
	if r&largeBit != 0 {
		return a.largeAt(r).key
	}
	p := a.ptr(r)
	at := uintptr(smallHeader)
	if *(*byte)(p)&expiryFlag != 0 {
		at += expiryBytes
	}
	return unsafe.Slice((*byte)(unsafe.Add(p, at)), int(*(*uint16)(unsafe.Add(p, 4))))
}

// Val returns the record's value: a view that may be written to, valid until
// the record is freed or resized.
func (a *Arena) Val(r Ref) []byte {
	if r&largeBit != 0 {
		return a.largeAt(r).val
	}
	p := a.ptr(r)
	at := uintptr(smallHeader) + uintptr(*(*uint16)(unsafe.Add(p, 4)))
	if *(*byte)(p)&expiryFlag != 0 {
		at += expiryBytes
	}
	return unsafe.Slice((*byte)(unsafe.Add(p, at)), int(*(*uint16)(unsafe.Add(p, 6))))
}

// Room returns the record's value with the capacity of its block, to be changed and given
// to Store.
func (a *Arena) ValWithCap(r Ref) []byte {
	val := a.Val(r)
	if r&largeBit != 0 {
		return val
	}
	end := unsafe.Add(a.ptr(r), a.Bytes(r))
	return unsafe.Slice(unsafe.SliceData(val), int(uintptr(end)-uintptr(unsafe.Pointer(unsafe.SliceData(val)))))[:len(val)]
}

// A record may leave a part of its block empty, or so many bytes, before Store gives it a
// smaller one: so what grows and shrinks in turns, as a queue does, stays where it is.
const (
	slackDivisor = 4
	slackBytes   = 128
)

// Store makes b the record's value: what Room returned, changed in place, or other memory,
// which is copied. It returns where the record, which may move, and its value are then.
func (a *Arena) Store(r Ref, b []byte) (to Ref, val []byte) {
	buf := a.ValWithCap(r)
	inPlace := unsafe.SliceData(b) == unsafe.SliceData(buf)
	if inPlace && r&largeBit == 0 {
		*(*uint16)(unsafe.Add(a.ptr(r), 6)) = uint16(len(b))
		if cap(buf)-len(b) <= max(cap(buf)/slackDivisor, slackBytes) {
			return r, b
		}
	}
	to = a.Resize(r, len(b))
	val = a.Val(to)
	if !inPlace {
		copy(val, b)
	}
	return to, val
}

// Resize gives the record room for a value of vlen bytes, keeping the value's
// first bytes, tag, clock, expiry and key. New bytes are undefined; the caller writes
// them. The record may move: the returned Ref replaces r, which is then freed.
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

// Move makes the record anew with another value length or expiry (0: none) and
// frees r.
func (a *Arena) Move(r Ref, vlen int, expiry int64) Ref {
	moved := a.Alloc(a.Tag(r), a.Key(r), vlen, expiry)
	a.SetClock(moved, a.Clock(r))
	copy(a.Val(moved), a.Val(r))
	a.Free(r)
	return moved
}

// SetExpiry changes, adds or (0) removes the expiry. The record may move.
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

// Bytes returns how much memory the record takes, block rounding included.
func (a *Arena) Bytes(r Ref) int64 {
	if r&largeBit != 0 {
		return a.largeAt(r).bytes()
	}
	return int64(classUnits[a.pages[r>>pageShift].class]) * unit
}
