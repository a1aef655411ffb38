package centroid

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/zeebo/xxh3"
)

// An encoded digest consists of the fields of its Header, followed by space for Capacity centroids. Each field and each
// half of a centroid is a little-endian number of 8 bytes. The space after the last centroid has no meaning.
const (
	HeaderBytes   = 72
	centroidBytes = 16
)

var le = binary.LittleEndian

// Size returns the size of the encoded digest in bytes.
func (h *Header) Size() int { return HeaderBytes + h.Capacity()*centroidBytes }

// UsedBytes returns the size of the encoded digest up to its last centroid.
func (h *Header) UsedBytes() int { return HeaderBytes + h.Len*centroidBytes }

// DecodeHeader decodes the first HeaderBytes of a digest.
func DecodeHeader(b []byte) Header {
	field := func(i int) uint64 { return le.Uint64(b[8*i:]) }
	return Header{
		Compression: int(field(0)), Min: math.Float64frombits(field(1)), Max: math.Float64frombits(field(2)),
		Len: int(field(3)), Weight: int64(field(4)), MergedLen: int(field(5)), MergedWeight: int64(field(6)),
		Compressions: int64(field(7)), Checksum: field(8),
	}
}

// Encode writes the header to the start of dst.
func (h *Header) Encode(dst []byte) {
	for i, field := range [...]uint64{
		uint64(h.Compression), math.Float64bits(h.Min), math.Float64bits(h.Max),
		uint64(h.Len), uint64(h.Weight), uint64(h.MergedLen), uint64(h.MergedWeight), uint64(h.Compressions),
		h.Checksum,
	} {
		le.PutUint64(dst[8*i:], field)
	}
}

func (c Centroid) encode(dst []byte) {
	le.PutUint64(dst, math.Float64bits(c.Mean))
	le.PutUint64(dst[8:], uint64(c.Weight))
}

// Decode makes d a copy of the digest whose first UsedBytes are in b. It reuses d's memory.
func (d *Digest) Decode(b []byte) {
	d.Header = DecodeHeader(b)
	d.Centroids = slices.Grow(d.Centroids[:0], d.Len)
	for c := range slices.Chunk(b[HeaderBytes:d.UsedBytes()], centroidBytes) {
		d.Centroids = append(d.Centroids, Centroid{math.Float64frombits(le.Uint64(c)), int64(le.Uint64(c[8:]))})
	}
}

// Encode writes the first UsedBytes of the digest to dst.
func (d *Digest) Encode(dst []byte) {
	for i, c := range d.Centroids {
		c.encode(dst[HeaderBytes+i*centroidBytes:])
	}
	d.Checksum = extendChecksum(0, dst[HeaderBytes:d.UsedBytes()])
	d.Header.Encode(dst)
}

// extendChecksum adds encoded centroids to the Checksum of those before them.
func extendChecksum(sum uint64, centroids []byte) uint64 {
	for ; len(centroids) > 0; centroids = centroids[centroidBytes:] {
		sum = xxh3.HashSeed(centroids[:centroidBytes], sum)
	}
	return sum
}

// Valid reports whether b is a digest whose header agrees with its centroids.
func Valid(b []byte) bool {
	if len(b) < HeaderBytes {
		return false
	}
	h := DecodeHeader(b)
	if h.Compression < 1 || h.Compression > MaxCompression || len(b) != h.Size() ||
		h.MergedLen < 0 || h.MergedLen > h.Len || h.Len > h.Capacity() || !IsFinite(h.Min) || !IsFinite(h.Max) {
		return false
	}
	var d Digest
	d.Decode(b)
	h.Len, h.Weight, h.Checksum = 0, 0, extendChecksum(0, b[HeaderBytes:d.UsedBytes()])
	for _, c := range d.Centroids {
		if c.Weight < 1 || !h.count(c) {
			return false
		}
	}
	return h == d.Header && slices.IsSortedFunc(d.Centroids[:d.MergedLen], compareMeans)
}

// Value holds a digest that can be changed.
type Value interface {
	// Bytes returns the whole value for reading. The slice shows later edits.
	Bytes() []byte
	// Edit returns the bytes [from, to) for writing.
	Edit(from, to int) []byte
}

// Observe adds finite observations to the encoded digest in value. If the digest would overflow, Observe changes
// nothing and returns false.
func Observe(value Value, observations []float64) bool {
	h := DecodeHeader(value.Bytes())
	if !h.HasRoom(len(observations)) {
		return observeAndCompress(value, observations)
	}
	from := h.UsedBytes()
	for _, x := range observations {
		if !h.count(Centroid{x, 1}) {
			return false
		}
	}
	added := value.Edit(from, h.UsedBytes())
	for i, x := range observations {
		Centroid{x, 1}.encode(added[i*centroidBytes:])
	}
	h.Checksum = extendChecksum(h.Checksum, added)
	h.Encode(value.Edit(0, HeaderBytes))
	return true
}

func observeAndCompress(value Value, observations []float64) bool {
	var d Digest
	d.Decode(value.Bytes())
	for _, x := range observations {
		if !d.add(Centroid{x, 1}) {
			return false
		}
	}
	d.Encode(value.Edit(0, d.UsedBytes()))
	return true
}
