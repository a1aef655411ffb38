package session

import "hash/maphash"

// keySet is a Bloom filter of keys. It is sized to keep false positives rare with sixteen large commands in flight. The
// zero value is an empty set, and memory is allocated when the first key is added.
type keySet struct {
	bits       *[keySetWords]uint64
	dirtyWords [16]uint8 // indexes of the words set by the first few keys, which makes clear cheap
	keys       int
}

const (
	keySetWords = 256 // 2 KiB
	keySetMask  = keySetWords*64 - 1
)

var keySeed = maphash.MakeSeed()

// bitPositions returns the positions of the two bits for a key.
func (b *keySet) bitPositions(key []byte) (one, two uint32) {
	h := maphash.Bytes(keySeed, key)
	return uint32(h) & keySetMask, uint32(h>>32) & keySetMask
}

func (b *keySet) add(key []byte) {
	if b.bits == nil {
		b.bits = new([keySetWords]uint64)
	}
	one, two := b.bitPositions(key)
	b.bits[one/64] |= 1 << (one % 64)
	b.bits[two/64] |= 1 << (two % 64)
	if 2*b.keys < len(b.dirtyWords) {
		b.dirtyWords[2*b.keys], b.dirtyWords[2*b.keys+1] = uint8(one/64), uint8(two/64)
	}
	b.keys++
}

func (b *keySet) mayContain(key []byte) bool {
	if b.keys == 0 {
		return false
	}
	one, two := b.bitPositions(key)
	return b.bits[one/64]>>(one%64)&1 != 0 && b.bits[two/64]>>(two%64)&1 != 0
}

func (b *keySet) clear() {
	switch {
	case b.keys == 0:
		return
	case 2*b.keys <= len(b.dirtyWords):
		for _, at := range b.dirtyWords[:2*b.keys] {
			b.bits[at] = 0
		}
	default:
		clear(b.bits[:])
	}
	b.keys = 0
}
