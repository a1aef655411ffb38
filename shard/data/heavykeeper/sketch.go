// Package heavykeeper finds the k most frequent items of a stream. It implements HeavyKeeper (Gong et al., USENIX ATC
// 2018) in one byte string.
//
// An item has one bucket in each row of a table. A bucket counts only the item that owns it. Any other item lowers
// that count with a probability that falls exponentially with the count, and takes the bucket over when it reaches
// zero. Frequent items therefore keep their buckets. A min-heap holds the names of the k items with the highest counts.
// The table is that of RedisBloom, bit for bit, and the heap has the same order.
package heavykeeper

import (
	"encoding/binary"
	"math"

	"github.com/troupedb/troupe/shard/data/murmur"
)

// A sketch consists of a header, the buckets row by row, the k entries of the heap, and the names that they refer to.
// All numbers are little-endian.
const (
	kAt         = 0  // uint32
	widthAt     = 4  // uint32
	depthAt     = 8  // uint32
	decayAt     = 12 // float64
	HeaderBytes = 20
	bucketBytes = 8 // a fingerprint and a count
)

const (
	// MaxK limits k, because finding an item in the heap takes linear time.
	MaxK = 1 << 17
	// maxBytes keeps the offsets in an empty sketch within 32 bits.
	maxBytes = math.MaxInt32

	fingerprintSeed = 1919 // as in RedisBloom
)

var le = binary.LittleEndian

// Params holds the parameters of a sketch, which never change.
type Params struct {
	K, Width, Depth uint32
	// Decay, raised to the power of a bucket's count, is the probability that another item lowers that count.
	Decay float64
}

// Size returns the size of an empty sketch in bytes. ok is false if there can be no sketch with these parameters.
func (p Params) Size() (size int, ok bool) {
	const maxBuckets = (maxBytes - HeaderBytes - MaxK*entryBytes) / bucketBytes
	buckets := uint64(p.Width) * uint64(p.Depth)
	ok = 0 < p.K && p.K <= MaxK && 0 < buckets && buckets <= maxBuckets && 0 < p.Decay && p.Decay <= 1
	return p.entryAt(int(p.K)), ok
}

// Header returns the header of a sketch. The rest of an empty sketch is zeros.
func (p Params) Header() []byte {
	b := make([]byte, HeaderBytes)
	le.PutUint32(b[kAt:], p.K)
	le.PutUint32(b[widthAt:], p.Width)
	le.PutUint32(b[depthAt:], p.Depth)
	le.PutUint64(b[decayAt:], math.Float64bits(p.Decay))
	return b
}

// TableBytes returns the size of all buckets.
func (p Params) TableBytes() int { return int(p.Width) * int(p.Depth) * bucketBytes }

// bucketAt returns the offset of an item's bucket in a row.
func (p Params) bucketAt(name []byte, row uint32) int {
	return HeaderBytes + int(row*p.Width+murmur.Hash2(name, row)%p.Width)*bucketBytes
}

// entryAt returns the offset of entry i of the heap.
func (p Params) entryAt(i int) int { return HeaderBytes + p.TableBytes() + i*entryBytes }

// Sketch is a view of an encoded sketch. The slices that its methods return are valid until the next change.
type Sketch struct {
	Params
	bytes []byte
}

// Open returns a view of the sketch in b.
func Open(b []byte) Sketch {
	return Sketch{bytes: b, Params: Params{
		K: le.Uint32(b[kAt:]), Width: le.Uint32(b[widthAt:]), Depth: le.Uint32(b[depthAt:]),
		Decay: math.Float64frombits(le.Uint64(b[decayAt:])),
	}}
}

// Valid reports whether b is a sketch. It does not check the order of the heap, which a decayed count can violate.
func Valid(b []byte) bool {
	if len(b) < HeaderBytes {
		return false
	}
	s := Open(b)
	namesAt, ok := s.Size()
	return ok && len(b) >= namesAt && s.hasValidSlots(namesAt)
}

// Table returns the encoded buckets.
func (s *Sketch) Table() []byte { return s.bytes[HeaderBytes:s.entryAt(0)] }

func fingerprintOf(name []byte) uint32 { return murmur.Hash2(name, fingerprintSeed) }

type bucket struct{ fingerprint, count uint32 }

func decodeBucket(b []byte) bucket { return bucket{le.Uint32(b), le.Uint32(b[4:])} }

func (b bucket) encode(dst []byte) { le.PutUint64(dst, uint64(b.count)<<32|uint64(b.fingerprint)) }

// Contains reports whether an item is among the top k.
func (s *Sketch) Contains(name []byte) bool { return s.find(name, fingerprintOf(name)) >= 0 }

// Count returns the estimated count of an item. As in RedisBloom, the result is 0 for an item in the heap whose buckets
// have all decayed below the heap's lowest count.
func (s *Sketch) Count(name []byte) (count uint32) {
	fingerprint := fingerprintOf(name)
	for row := range s.Depth {
		if b := decodeBucket(s.bytes[s.bucketAt(name, row):]); b.fingerprint == fingerprint {
			count = max(count, b.count)
		}
	}
	if count < s.entry(0).count && s.Contains(name) {
		return 0
	}
	return count
}
