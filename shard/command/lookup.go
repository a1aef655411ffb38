package command

import "encoding/binary"

// maxName is the maximum length of a command or subcommand name that a client can use. It fits in three machine words;
// the longest name in Redis has 21 bytes.
const maxName = 24

// packedName is a lower-case name, padded with zeros.
type packedName [3]uint64

// nameIndex maps names to Infos, using open addressing with linear probing. It is at most a quarter full, so most names
// are found in the first slot.
type nameIndex struct {
	slots []nameSlot // the length is a power of two
	shift uint       // selects the highest bits of a hash
}

type nameSlot struct {
	name packedName
	size uint64
	info *Info // nil if the slot is free
}

// slotsPerName is the minimum number of slots allocated per name.
const slotsPerName = 4

func newNameIndex(names int) nameIndex {
	bits := uint(2)
	for 1<<bits < names*slotsPerName {
		bits++
	}
	return nameIndex{slots: make([]nameSlot, 1<<bits), shift: 64 - bits}
}

// add inserts info and returns nil, or returns the existing entry if the name is already in use.
func (x *nameIndex) add(info *Info) *Info {
	if found := x.find([]byte(info.Name)); found != nil {
		return found
	}
	name, size := packName([]byte(info.Name))
	i := hashName(name, size) >> x.shift
	for x.slots[i].info != nil {
		i = (i + 1) & uint64(len(x.slots)-1)
	}
	x.slots[i] = nameSlot{name: name, size: size, info: info}
	return nil
}

// find returns the Info with the given name, or nil. It also works on an empty index.
func (x *nameIndex) find(name []byte) *Info {
	if len(name) > maxName || len(x.slots) == 0 {
		return nil
	}
	if len(name) < 8 {
		return x.findShort(lowerBytes(packShort(name)), uint64(len(name)))
	}
	packed, size := packName(name)
	for i := hashName(packed, size) >> x.shift; ; i++ {
		slot := &x.slots[i&uint64(len(x.slots)-1)]
		if slot.info == nil || (slot.name == packed && slot.size == size) {
			return slot.info
		}
	}
}

// findShort is the fast path for names shorter than 8 bytes, which include the most frequent commands.
func (x *nameIndex) findShort(name, size uint64) *Info {
	for i := hashName(packedName{name}, size) >> x.shift; ; i++ {
		slot := &x.slots[i&uint64(len(x.slots)-1)]
		if slot.info == nil || (slot.name[0] == name && slot.size == size) {
			return slot.info
		}
	}
}

// The multipliers are the fractional parts of the golden ratio and of the square roots of 2 and 3: odd numbers with no
// pattern in their bits.
const (
	mixFirst  = 0x9e3779b97f4a7c15
	mixSecond = 0x6a09e667f3bcc909
	mixThird  = 0xbb67ae8584caa73b
)

// hashName returns a hash whose highest bits are well mixed. The other bits are not used.
func hashName(name packedName, size uint64) uint64 {
	return (name[0]^size)*mixFirst ^ name[1]*mixSecond ^ name[2]*mixThird
}

// packName returns name in packed form, and its length, which must not exceed maxName.
func packName(name []byte) (packedName, uint64) {
	size := len(name)
	if size < 8 {
		return packedName{lowerBytes(packShort(name))}, uint64(size)
	}
	packed := packedName{lowerBytes(binary.LittleEndian.Uint64(name))}
	switch {
	case size <= 16:
		packed[1] = lowerBytes(packTail(name, size-8))
	default:
		packed[1] = lowerBytes(binary.LittleEndian.Uint64(name[8:]))
		packed[2] = lowerBytes(packTail(name, size-16))
	}
	return packed, uint64(size)
}

// packTail loads the last n bytes of b, where 0 <= n <= 8 <= len(b).
func packTail(b []byte, n int) uint64 {
	return binary.LittleEndian.Uint64(b[len(b)-8:]) >> (8 * uint(8-n))
}

// packShort loads fewer than 8 bytes without a loop, using loads that may overlap.
func packShort(b []byte) uint64 {
	n := uint(len(b))
	switch {
	case n >= 4:
		head := uint64(binary.LittleEndian.Uint32(b))
		tail := uint64(binary.LittleEndian.Uint32(b[n-4:]))
		return head | tail<<(8*(n-4))
	case n > 0:
		return uint64(b[0]) | uint64(b[n/2])<<(8*(n/2)) | uint64(b[n-1])<<(8*(n-1))
	default:
		return 0
	}
}

// lowerBytes converts the ASCII letters among the eight bytes of w to lower case. Adding 0x3f to a byte sets its top
// bit if it is at least 'A', and adding 0x25 does so if it is greater than 'Z'.
func lowerBytes(w uint64) uint64 {
	const lowBits = 0x0101010101010101
	low := w & (0x7f * lowBits)
	fromA := low + (0x80-'A')*lowBits
	pastZ := low + (0x7f-'Z')*lowBits
	upper := (fromA ^ pastZ) &^ w & (0x80 * lowBits)
	return w | upper>>2
}
