package backlog

import (
	"hash/crc32"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/bulk"
)

// Position identifies a point in the history of a shard. The checksum starts from a random value and covers all
// earlier bytes, so two histories that have diverged have different positions even at the same offset.
type Position struct {
	Offset   uint64 `json:"offset"`   // the number of bytes since the backlog was started
	Checksum uint32 `json:"checksum"` // CRC-32C
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// After returns the position that follows p by the given bytes.
func (p Position) After(b []byte) Position {
	return Position{p.Offset + uint64(len(b)), crc32.Update(p.Checksum, castagnoli, b)}
}

// Backlog is the backlog of one copy of a shard. The zero value is stopped. It is safe for concurrent use.
type Backlog struct {
	on   atomic.Bool  // written under mu
	size atomic.Int64 // the total capacity of chunks; written under mu

	mu sync.Mutex
	// chunks holds the bytes up to the offset end, without gaps. A byte never changes once it has been appended, and
	// chunks are not reused, so readers need no lock.
	chunks []chunk
	end    uint64
	// summed is the position up to which the checksum is known. It lies in the last chunk, or at the end if there is
	// none, and advances lazily because one checksum of many records is much cheaper than one for each.
	summed  Position
	trimmed uint64 // the offset up to which the bytes are known to be in the archive
	starts  uint64 // counts the starts and stops, so that a Cursor notices them
	pool    *Pool
}

// chunk is a run of bytes and the position at which it starts.
type chunk struct {
	start Position
	bytes []byte
}

func (c *chunk) end() uint64 { return c.start.Offset + uint64(len(c.bytes)) }

// The capacity of a new chunk is a quarter of the backlog's size, within these bounds. A shard with few writes then
// uses little memory, and a busy one allocates seldom.
const (
	minChunkBytes = 1 << 10
	maxChunkBytes = 256 << 10
)

// On reports whether the backlog has been started.
func (b *Backlog) On() bool { return b.on.Load() }

// Append appends the concatenation of ops and tail, unless the backlog is stopped.
func (b *Backlog) Append(ops, tail []byte) {
	b.mu.Lock()
	size, pool := b.size.Load(), b.pool
	if b.On() {
		b.append(ops)
		b.append(tail)
		b.prefetchEnd()
	}
	grew := b.size.Load() > size
	b.mu.Unlock()
	if grew {
		pool.enforceLimit()
	}
}

// prefetchBytes covers the record of a typical small command.
const prefetchBytes, cacheLineBytes = 192, 64

// prefetchEnd prefetches the memory that the next Append will write, because unlocking b.mu waits for those writes.
func (b *Backlog) prefetchEnd() {
	if n := len(b.chunks); n > 0 {
		used := b.chunks[n-1].bytes
		free := used[len(used):cap(used)]
		for i := 0; i < min(len(free), prefetchBytes); i += cacheLineBytes {
			data.PrefetchForWrite(&free[i])
		}
	}
}

// append appends p. The caller must hold b.mu, as for all unexported methods.
func (b *Backlog) append(p []byte) {
	for len(p) > 0 {
		if n := len(b.chunks); n == 0 || len(b.chunks[n-1].bytes) == cap(b.chunks[n-1].bytes) {
			b.addChunk(len(p))
		}
		c := &b.chunks[len(b.chunks)-1]
		n := min(len(p), cap(c.bytes)-len(c.bytes))
		c.bytes, p = append(c.bytes, p[:n]...), p[n:]
		b.end += uint64(n)
	}
}

// addChunk adds an empty chunk, which has room for wanted bytes unless that exceeds maxChunkBytes.
func (b *Backlog) addChunk(wanted int) {
	capacity := min(max(int(b.size.Load()/4), wanted, minChunkBytes), maxChunkBytes)
	b.chunks = append(b.chunks, chunk{b.endPosition(), make([]byte, 0, capacity)})
	b.charge(int64(capacity))
}

func (b *Backlog) charge(bytes int64) {
	b.size.Add(bytes)
	if b.pool != nil {
		b.pool.used.Add(bytes)
	}
}

func (b *Backlog) endPosition() Position {
	if b.summed.Offset < b.end {
		last := &b.chunks[len(b.chunks)-1]
		b.summed = b.summed.After(last.bytes[b.summed.Offset-last.start.Offset:])
	}
	return b.summed
}

func (b *Backlog) startPosition() Position {
	if len(b.chunks) == 0 {
		return b.summed
	}
	return b.chunks[0].start
}

// End returns the position after the last byte. ok is false if the backlog is stopped.
func (b *Backlog) End() (end Position, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.endPosition(), b.On()
}

// search returns the index of the chunk that holds the byte at offset, or len(b.chunks) if offset is the end.
func (b *Backlog) search(offset uint64) int {
	i, _ := slices.BinarySearchFunc(b.chunks, offset, func(c chunk, offset uint64) int {
		if c.end() <= offset {
			return -1
		}
		return 1
	})
	return i
}

// has reports whether p is part of the backlog's history, and all bytes after it are still there.
func (b *Backlog) has(p Position) bool {
	switch {
	case !b.On() || p.Offset < b.startPosition().Offset || p.Offset > b.end:
		return false
	case p.Offset == b.end:
		return p == b.endPosition()
	}
	c := &b.chunks[b.search(p.Offset)]
	return p == c.start.After(c.bytes[:p.Offset-c.start.Offset])
}

// Read returns the bytes between two positions, in pieces that stay valid and must not be modified. ok is false unless
// the backlog has both positions, in that order.
func (b *Backlog) Read(from, to Position) (pieces [][]byte, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if from.Offset > to.Offset || !b.has(from) || !b.has(to) {
		return nil, false
	}
	return b.pieces(from.Offset, to.Offset), true
}

func (b *Backlog) pieces(from, to uint64) (pieces [][]byte) {
	for i := b.search(from); from < to; i++ {
		c := &b.chunks[i]
		end := min(c.end(), to)
		pieces = append(pieces, c.bytes[from-c.start.Offset:end-c.start.Offset])
		from = end
	}
	return pieces
}

// CanTrim reports whether the backlog has the position p and has not been trimmed up to there yet.
func (b *Backlog) CanTrim(p Position) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return p.Offset > b.trimmed && b.has(p)
}

// dropChunks frees the first n chunks.
func (b *Backlog) dropChunks(n int) {
	if n == len(b.chunks) {
		b.endPosition() // The checksum needs the last chunk.
	}
	for i := range n {
		b.charge(-int64(cap(b.chunks[i].bytes)))
	}
	clear(b.chunks[:n])
	b.chunks = b.chunks[n:]
}

// restart empties the backlog, and makes it continue from p if on is true.
func (b *Backlog) restart(p Position, on bool) {
	b.dropChunks(len(b.chunks))
	b.chunks, b.end, b.summed, b.trimmed = nil, p.Offset, p, p.Offset
	b.starts++
	b.on.Store(on)
}

// Stop stops and empties the backlog without a log record. It is for a copy that can no longer follow the shard's
// history.
func (b *Backlog) Stop() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.restart(Position{}, false)
}

// Close frees the backlog and removes it from its pool.
func (b *Backlog) Close() {
	b.Stop()
	b.ChargeTo(nil)
}

// appendPieces appends pieces of a backlog to dst.
func appendPieces(dst []byte, pieces [][]byte) []byte {
	for _, piece := range pieces {
		dst = bulk.Append(dst, piece)
	}
	return dst
}
