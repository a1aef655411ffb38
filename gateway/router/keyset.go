package router

import "hash/maphash"

// keySet is a Bloom filter of keys. It is sized to keep false positives rare with sixteen large commands in flight. All
// bits of a key are in one word, so that a key costs at most one cache miss. The zero value is an empty set, and memory
// is allocated when the first key is added.
type keySet struct {
	bits       *[keySetWords]uint64
	dirtyWords [24]uint8 // indexes of the words set by the first few keys, which makes clear cheap
	keys       int
}

const keySetWords = 256 // 2 KiB

var keySeed = maphash.MakeSeed()

// keyBits returns the index of a key's word, and up to four bits in it.
func keyBits(key []byte) (word uint8, bits uint64) {
	h := maphash.Bytes(keySeed, key)
	return uint8(h), 1<<(h>>8%64) | 1<<(h>>16%64) | 1<<(h>>24%64) | 1<<(h>>32%64)
}

func (s *keySet) add(key []byte) {
	if s.bits == nil {
		s.bits = new([keySetWords]uint64)
	}
	word, bits := keyBits(key)
	s.bits[word] |= bits
	if s.keys < len(s.dirtyWords) {
		s.dirtyWords[s.keys] = word
	}
	s.keys++
}

func (s *keySet) mayContain(key []byte) bool {
	if s.keys == 0 {
		return false
	}
	word, bits := keyBits(key)
	return s.bits[word]&bits == bits
}

func (s *keySet) clear() {
	switch {
	case s.keys == 0:
		return
	case s.keys <= len(s.dirtyWords):
		for _, word := range s.dirtyWords[:s.keys] {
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
