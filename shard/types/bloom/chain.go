package bloom

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/troupedb/troupe/shard/data/murmur"
	"github.com/troupedb/troupe/shard/types/filter"
)

// chain is a whole filter: a header and then its layers, from the oldest to the newest. The headers of the chain and of
// the layers have the same little-endian encoding as in the first chunk of BF.SCANDUMP.
type chain []byte

// The offsets of the fields in the header of a chain.
const (
	chainCount       = 0  // uint64: the number of items
	chainLayers      = 8  // uint32
	chainFlags       = 12 // uint32
	chainExpansion   = 16 // uint32: the ratio between the capacities of consecutive layers
	chainHeaderBytes = 20
)

// The flags of a chain. Only filters that early versions of RedisBloom have created lack exactSize or wideHash.
const (
	exactSize  = 1 // The size of a layer is not rounded up to a power of two.
	wideHash   = 4 // Hashes have 64 bits instead of 32.
	nonScaling = 8 // The chain gets no second layer.
)

// Each layer has half the error rate of the previous one and needs one more hash, so the smallest float, 2^-1074,
// limits both numbers.
const (
	maxLayers = 1075
	maxHashes = 1075
)

var le = binary.LittleEndian

func appendChainHeader(dst []byte, count uint64, layers, flags, expansion uint32) []byte {
	return le.AppendUint32(le.AppendUint32(le.AppendUint32(le.AppendUint64(dst, count), layers), flags), expansion)
}

func (ch chain) count() uint64     { return le.Uint64(ch[chainCount:]) }
func (ch chain) layerCount() int   { return int(le.Uint32(ch[chainLayers:])) }
func (ch chain) flags() uint32     { return le.Uint32(ch[chainFlags:]) }
func (ch chain) expansion() uint32 { return le.Uint32(ch[chainExpansion:]) }

// layers iterates over the layers and their offsets.
func (ch chain) layers() iter.Seq2[int, layer] {
	return func(yield func(int, layer) bool) {
		for at := chainHeaderBytes; at < len(ch) && yield(at, layer(ch[at:])); {
			at += layer(ch[at:]).size()
		}
	}
}

// measure returns the offset of the newest layer, and the largest number of probes that a lookup can take.
func (ch chain) measure() (newest, probes int) {
	for at, l := range ch.layers() {
		newest, probes = at, probes+l.hashes()
	}
	return newest, probes
}

// hash determines the bits of an item: bit i is start + i*step, modulo the size of the layer.
type hash struct{ start, step uint64 }

// The seeds of RedisBloom.
const (
	wideSeed   = 0xc6a4a7935bd1e995
	narrowSeed = 0x9747b28c
)

func (ch chain) hash(item []byte) hash {
	if ch.flags()&wideHash == 0 {
		start := murmur.Hash2(item, narrowSeed)
		return hash{uint64(start), uint64(murmur.Hash2(item, start))}
	}
	start := murmur.Hash64A(item, wideSeed)
	return hash{start, murmur.Hash64A(item, start)}
}

// contains reports whether any layer has all bits of an item.
func (ch chain) contains(h hash, work *filter.Work) bool {
	for _, l := range ch.layers() {
		if l.contains(h, work) {
			return true
		}
	}
	return false
}

// locate returns the range of the chain that extends from a position of BF.SCANDUMP to the end of its layer. The range
// is empty if there is no such position.
func (ch chain) locate(position int64) (from, to int) {
	for at, l := range ch.layers() {
		size := int64(len(l.table()))
		if 0 < position && position <= size {
			return at + layerHeaderBytes + int(position) - 1, at + l.size()
		}
		position -= size
	}
	return 0, 0
}

// validSize checks the headers in ch and returns the length of the chain that they describe. If withTables is false, ch
// must consist only of headers.
func (ch chain) validSize(withTables bool) (size uint64, ok bool) {
	if len(ch) <= chainHeaderBytes || ch.layerCount() > maxLayers || ch.flags()&^(exactSize|wideHash|nonScaling) != 0 {
		return 0, false
	}
	at, uncounted := chainHeaderBytes, ch.count()
	size = chainHeaderBytes
	for range ch.layerCount() {
		l := layer(ch[min(at, len(ch)):])
		if !l.validHeader() {
			return 0, false
		}
		uncounted -= l.count()
		size += uint64(l.size())
		at += layerHeaderBytes
		if withTables {
			at = int(size)
		}
	}
	return size, at == len(ch) && uncounted == 0
}

func valid(val []byte) bool {
	_, ok := chain(val).validSize(true)
	return ok
}

// InitialHeader returns the chunk from which BF.LOADCHUNK creates the filter val as it was before its first item.
func InitialHeader(val []byte) []byte {
	header := slices.Clone(val[:chainHeaderBytes+layerHeaderBytes])
	le.PutUint64(header[chainCount:], 0)
	le.PutUint32(header[chainLayers:], 1)
	le.PutUint64(header[chainHeaderBytes+layerCount:], 0)
	return header
}
