package router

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
func (s *keySet) bitPositions(key []byte) (bit1, bit2 uint32) {
	h := maphash.Bytes(keySeed, key)
	return uint32(h) & keySetMask, uint32(h>>32) & keySetMask
}

func (s *keySet) add(key []byte) {
	if s.bits == nil {
		s.bits = new([keySetWords]uint64)
	}
	bit1, bit2 := s.bitPositions(key)
	s.bits[bit1/64] |= 1 << (bit1 % 64)
	s.bits[bit2/64] |= 1 << (bit2 % 64)
	if 2*s.keys < len(s.dirtyWords) {
		s.dirtyWords[2*s.keys], s.dirtyWords[2*s.keys+1] = uint8(bit1/64), uint8(bit2/64)
	}
	s.keys++
}

func (s *keySet) mayContain(key []byte) bool {
	if s.keys == 0 {
		return false
	}
	bit1, bit2 := s.bitPositions(key)
	return s.bits[bit1/64]>>(bit1%64)&1 != 0 && s.bits[bit2/64]>>(bit2%64)&1 != 0
}

func (s *keySet) clear() {
	switch {
	case s.keys == 0:
		return
	case 2*s.keys <= len(s.dirtyWords):
		for _, word := range s.dirtyWords[:2*s.keys] {
			s.bits[word] = 0
		}
	default:
		clear(s.bits[:])
	}
	s.keys = 0
}

// maxPooledKeySets limits the size of a keySetPool.
const maxPooledKeySets = 128

// keySetPool holds empty sets whose memory can be reused.
type keySetPool []keySet

// get returns an empty set.
func (p *keySetPool) get() (set keySet) {
	if n := len(*p) - 1; n >= 0 {
		set, *p = (*p)[n], (*p)[:n]
	}
	return set
}

// put keeps the memory of a set that is no longer used.
func (p *keySetPool) put(set keySet) {
	if set.bits != nil && len(*p) < maxPooledKeySets {
		set.clear()
		*p = append(*p, set)
	}
}
