package timeseries

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"
	"unsafe"

	"github.com/troupedb/troupe/shard/data/gorilla"
	"github.com/troupedb/troupe/shard/keyspace"
)

// The part for a chunk consists of its first value, its data, and its gorilla.State. The state comes last, so that a
// new sample is one short splice.
const (
	chunkDataOffset = 8
	chunkStateBytes = SampleBytes + 8 + 2*4 + 2
)

// maxChunkBytes limits the data of a chunk regardless of CHUNK_SIZE, because a chunk can only be read from its start.
const maxChunkBytes = 8 << 10

// chunkOverhead is the memory of a chunk without its data, including its entry in a half-full node of the tree.
const chunkOverhead = int(unsafe.Sizeof(gorilla.Chunk{})) + 2*16

func appendChunk(dst []byte, c *gorilla.Chunk) []byte {
	dst = slices.Grow(dst, chunkDataOffset+len(c.Data)+chunkStateBytes)
	return appendChunkState(append(appendFloat(dst, c.First.Value), c.Data...), &c.State)
}

func appendChunkState(dst []byte, st *gorilla.State) []byte {
	dst = binary.LittleEndian.AppendUint32(appendInt(AppendSample(dst, st.Last), st.Interval), uint32(st.Count))
	return append(binary.LittleEndian.AppendUint32(dst, uint32(st.Bits)), st.Leading, st.Trailing)
}

// decodeTail decodes the end of the part for a chunk that begins at the time first. The end begins at the given offset
// of the chunk's data.
func decodeTail(first int64, offset int, in fields) (tail []byte, st gorilla.State, ok bool) {
	if len(in) < chunkStateBytes {
		return nil, st, false
	}
	tail = in.next(len(in) - chunkStateBytes)
	st = gorilla.State{
		Last: in.sample(), Interval: in.int(), Count: in.int32(), Bits: in.int32(),
		Leading: in.byte(), Trailing: in.byte(),
	}
	return tail, st, st.Plausible(first, offset+len(tail)) && st.Bytes() <= maxChunkBytes
}

func decodeChunk(time int64, in fields) (c *gorilla.Chunk, ok bool) {
	if len(in) < chunkDataOffset {
		return nil, false
	}
	first := gorilla.Sample{Time: time, Value: in.float()}
	data, st, ok := decodeTail(time, 0, in)
	if !ok {
		return nil, false
	}
	return &gorilla.Chunk{First: first, State: st, Data: bytes.Clone(data)}, true
}

func (s *Series) spliceChunk(c *gorilla.Chunk, splice keyspace.Splice) bool {
	offset := splice.From - chunkDataOffset
	tail, st, ok := decodeTail(c.First.Time, offset, splice.Text)
	if !ok || offset < 0 || offset > len(c.Data) || splice.To != chunkDataOffset+len(c.Data)+chunkStateBytes {
		return false
	}
	s.replaceTail(c, offset, tail, &st, &buffers{})
	return true
}

// replaceTail replaces a chunk's data from an offset on, and its state. tail may be b.text.
func (s *Series) replaceTail(c *gorilla.Chunk, offset int, tail []byte, st *gorilla.State, b *buffers) {
	if s.ks.Observed() {
		b.removed = appendChunkState(append(b.removed[:0], c.Data[offset:]...), &c.State)
		b.text = appendChunkState(append(b.text[:0], tail...), st)
		s.ks.WillSplicePart(s, s.partName(chunkPart, c.First.Time), chunkDataOffset+offset, b.removed, b.text)
	}
	if need := offset + len(tail); need > cap(c.Data) {
		// Growing by append would leave much of a full chunk unused.
		grown := slices.Grow([]byte(nil), max(need, min(need+need/4+SampleBytes, s.fullSize())))
		s.charge(cap(grown) - cap(c.Data))
		c.Data = append(grown, c.Data...)
	}
	s.stored += int64(st.Count - c.Count)
	c.Data, c.State = append(c.Data[:offset], tail...), *st
}

// putChunk adds a chunk, or replaces the one with the same first timestamp.
func (s *Series) putChunk(c *gorilla.Chunk) {
	s.ks.WillSetPart(s, s.partName(chunkPart, c.First.Time))
	if old, replaced := s.chunks.Set(c.First.Time, c); replaced {
		s.countChunk(old, -1)
	}
	s.countChunk(c, 1)
}

func (s *Series) dropChunk(first int64) {
	if c, ok := s.chunks.Get(first); ok {
		s.ks.WillSetPart(s, s.partName(chunkPart, first))
		s.chunks.Delete(first)
		s.countChunk(c, -1)
	}
}

// countChunk updates the derived fields after a chunk has been added (sign 1) or removed (sign -1).
func (s *Series) countChunk(c *gorilla.Chunk, sign int) {
	s.stored += int64(sign) * int64(c.Count)
	s.charge(sign * (chunkOverhead + cap(c.Data)))
	_, s.last, _ = s.chunks.Max()
}

// chunkAt returns the last chunk that does not begin after the given time, or else the first chunk, if there is one.
func (s *Series) chunkAt(time int64) *gorilla.Chunk {
	_, found, _ := s.chunks.Min()
	s.chunks.Descend(time, func(_ int64, c *gorilla.Chunk) bool {
		found = c
		return false
	})
	return found
}

// chunksIn iterates over the chunks that overlap [from, to]. The series must not change meanwhile.
func (s *Series) chunksIn(from, to int64, reverse bool) iter.Seq[*gorilla.Chunk] {
	return func(yield func(*gorilla.Chunk) bool) {
		switch {
		case s.last == nil, from > to:
		case reverse:
			s.chunks.Descend(to, func(_ int64, c *gorilla.Chunk) bool { return c.Last.Time >= from && yield(c) })
		default:
			s.chunks.Ascend(s.chunkAt(from).First.Time, func(first int64, c *gorilla.Chunk) bool {
				return first <= to && (c.Last.Time < from || yield(c))
			})
		}
	}
}

// sizeOf returns the size in bytes that a chunk with the given state has in Redis.
func (s *settings) sizeOf(st *gorilla.State) int {
	if s.uncompressed {
		return max(int(st.Count)*SampleBytes, st.Bytes())
	}
	return st.Bytes()
}

// fullSize returns the size up to which samples are appended to a chunk.
func (s *settings) fullSize() int { return min(int(s.chunkSize), maxChunkBytes) }

// splitSize returns the size above which a chunk is split. It leaves room in a full chunk for a few late samples.
func (s *settings) splitSize() int { return min(int(s.chunkSize+s.chunkSize/5), maxChunkBytes) }
