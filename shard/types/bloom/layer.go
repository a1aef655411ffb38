package bloom

import (
	"math"
	"math/bits"

	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types/filter"
)

// layer is a Bloom filter of a fixed size: a header and then a table of bits. The slice can extend beyond the table.
type layer []byte

// The offsets of the fields in the header of a layer.
const (
	layerTableBytes  = 0  // uint64
	layerBits        = 8  // uint64: the same length in bits
	layerCount       = 16 // uint64: the number of items
	layerErrorRate   = 24 // float64
	layerBitsPerItem = 32 // float64
	layerHashes      = 40 // uint32: the number of bits that an item sets
	layerCapacity    = 44 // uint64: the number of items at which the layer is full
	layerExponent    = 52 // uint8: if not 0, only the first 2^exponent bits are used
	layerHeaderBytes = 53
)

func (l layer) size() int            { return layerHeaderBytes + int(le.Uint64(l[layerTableBytes:])) }
func (l layer) table() []byte        { return l[layerHeaderBytes:l.size()] }
func (l layer) bits() uint64         { return le.Uint64(l[layerBits:]) }
func (l layer) count() uint64        { return le.Uint64(l[layerCount:]) }
func (l layer) errorRate() float64   { return math.Float64frombits(le.Uint64(l[layerErrorRate:])) }
func (l layer) bitsPerItem() float64 { return math.Float64frombits(le.Uint64(l[layerBitsPerItem:])) }
func (l layer) hashes() int          { return int(le.Uint32(l[layerHashes:])) }
func (l layer) capacity() uint64     { return le.Uint64(l[layerCapacity:]) }

// room returns the number of items that the layer can still take.
func (l layer) room() uint64 { return l.capacity() - min(l.count(), l.capacity()) }

func (l layer) usedBits() uint64 {
	if l[layerExponent] != 0 {
		return 1 << l[layerExponent]
	}
	return l.bits()
}

func (l layer) contains(h hash, work *filter.Work) bool {
	table, used := l.table(), l.usedBits()
	for i := range uint64(l.hashes()) {
		*work--
		if bit := (h.start + i*h.step) % used; table[bit/8]&(1<<(bit%8)) == 0 {
			return false
		}
	}
	return true
}

// maxBits is a size that no layer can have, but that cannot cause an overflow.
const maxBits = 8 * keyspace.MaxByteValue

func (l layer) validHeader() bool {
	return len(l) >= layerHeaderBytes &&
		l.bits()%8 == 0 && l.bits()/8 == le.Uint64(l[layerTableBytes:]) &&
		0 < l.usedBits() && l.usedBits() <= l.bits() && l.bits() < maxBits &&
		0 < l.errorRate() && l.errorRate() < 1 &&
		0 < l.hashes() && l.hashes() <= maxHashes && float64(l.hashes()) == math.Ceil(ln2*l.bitsPerItem())
}

// shape holds the fields of a layer's header that never change.
type shape struct {
	capacity, bits         uint64
	errorRate, bitsPerItem float64
	hashes                 uint32
	exponent               uint8
}

// The sizes of layers depend on RedisBloom's approximations of these constants.
const (
	ln2        = 0.693147180559945
	ln2Squared = 0.480453013918201
)

// newShape returns the shape that holds capacity items at an error rate below 1. ok is false if either is 0.
func newShape(capacity, errorRate float64, flags uint32) (s shape, ok bool) {
	if capacity == 0 || errorRate == 0 {
		return s, false
	}
	s.capacity, s.errorRate = uint64(min(capacity, maxBits)), errorRate
	s.bitsPerItem = -num.Log(errorRate) / ln2Squared
	s.hashes = uint32(math.Ceil(ln2 * s.bitsPerItem))
	needed := min(max(capacity*s.bitsPerItem, 1), maxBits)
	s.bits = uint64(needed)
	if flags&exactSize == 0 {
		s.exponent = uint8(bits.Len64(s.bits))
		s.bits = 1 << s.exponent
		s.capacity += uint64(math.Floor(float64(s.bits)-needed) / s.bitsPerItem)
	}
	s.bits = (s.bits + 63) &^ 63
	return s, true
}

// size returns the length of a layer in bytes.
func (s *shape) size() uint64 { return layerHeaderBytes + s.bits/8 }

// writeTo fills in the header of a layer.
func (s *shape) writeTo(l layer) {
	le.PutUint64(l[layerTableBytes:], s.bits/8)
	le.PutUint64(l[layerBits:], s.bits)
	le.PutUint64(l[layerErrorRate:], math.Float64bits(s.errorRate))
	le.PutUint64(l[layerBitsPerItem:], math.Float64bits(s.bitsPerItem))
	le.PutUint32(l[layerHashes:], s.hashes)
	le.PutUint64(l[layerCapacity:], s.capacity)
	l[layerExponent] = s.exponent
}
