package backlog

import (
	"encoding/binary"
	"errors"
)

// An operation changes a Backlog. It consists of a code, an offset and a checksum in little-endian order, and for
// opBytes the bytes. Operations are stored on disk, so their codes must never change.
const (
	opStart = iota + 1 // empties the backlog, which continues from the position
	opStop
	opTrim  // frees the bytes before the offset
	opBytes // appends bytes at the offset; only a Cursor writes it

	headerBytes = 1 + 8 + 4
)

func appendHeader(dst []byte, code byte, p Position) []byte {
	return binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint64(append(dst, code), p.Offset), p.Checksum)
}

// StartOp returns the operation that starts a backlog. checksum must be random.
func StartOp(checksum uint32) []byte { return appendHeader(nil, opStart, Position{Checksum: checksum}) }

// StopOp returns the operation that stops a backlog and frees it.
func StopOp() []byte { return appendHeader(nil, opStop, Position{}) }

// TrimOp returns the operation that frees the bytes before p, which are in the archive.
func TrimOp(p Position) []byte { return appendHeader(nil, opTrim, p) }

var errMalformed = errors.New("backlog: malformed operation")

// Apply applies an operation, which may come from the network and is not retained.
func (b *Backlog) Apply(op []byte) error {
	if len(op) < headerBytes {
		return errMalformed
	}
	p := Position{binary.LittleEndian.Uint64(op[1:]), binary.LittleEndian.Uint32(op[9:])}
	b.mu.Lock()
	pool := b.pool
	ok := b.apply(op[0], p, op[headerBytes:])
	b.mu.Unlock()
	if !ok {
		return errMalformed
	}
	pool.enforceLimit()
	return nil
}

// maxOffset keeps the arithmetic on offsets from overflowing.
const maxOffset = 1 << 62

func (b *Backlog) apply(code byte, p Position, data []byte) (ok bool) {
	switch {
	case p.Offset > maxOffset || code != opBytes && len(data) > 0:
		return false
	case code == opStart, code == opStop:
		b.restart(p, code == opStart)
	case code == opTrim:
		b.trimmed = max(b.trimmed, p.Offset)
		b.dropChunks(b.search(p.Offset))
	case code == opBytes && b.On() && p.Offset == b.end:
		b.append(data)
	default:
		return false
	}
	return true
}

// Cursor copies a Backlog that keeps changing, as a sequence of operations for an empty one. The zero value has copied
// nothing. It is not safe for concurrent use.
type Cursor struct {
	on      bool   // the copy has been started
	starts  uint64 // Backlog.starts at that time
	offset  uint64 // the end of the copy
	trimmed uint64
	seen    uint64 // the end of the backlog at the last call to Next
}

// follows reports whether the copy can be continued by appending to it. The caller must hold b.mu.
func (c *Cursor) follows(b *Backlog) bool {
	return c.on && c.starts == b.starts && c.offset >= b.startPosition().Offset
}

// Behind returns the number of bytes of b that have not been copied.
func (c *Cursor) Behind(b *Backlog) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.follows(b) {
		return int(b.end - c.offset)
	}
	return int(b.end - b.startPosition().Offset)
}

// Next passes the next operations to emit, and reports whether they make the copy equal to b. They hold at most extra
// bytes more than b has gained since the previous call, so that the copy catches up however fast b grows.
func (c *Cursor) Next(b *Backlog, extra int, emit func(op []byte)) (caughtUp bool) {
	b.mu.Lock()
	var ops [][]byte
	switch start := b.startPosition(); {
	case !b.On() && c.on:
		*c, ops = Cursor{}, append(ops, StopOp())
	case b.On() && !c.follows(b):
		*c = Cursor{on: true, starts: b.starts, offset: start.Offset, trimmed: start.Offset, seen: b.end}
		ops = append(ops, appendHeader(nil, opStart, start))
	case b.On() && c.trimmed < min(b.trimmed, c.offset):
		c.trimmed = min(b.trimmed, c.offset)
		ops = append(ops, TrimOp(Position{Offset: c.trimmed}))
	}
	from, to := c.offset, min(b.end, c.offset+b.end-c.seen+uint64(extra))
	pieces := b.pieces(from, to)
	c.offset, c.seen, caughtUp = to, b.end, to == b.end
	b.mu.Unlock()

	if from < to {
		op := appendHeader(make([]byte, 0, headerBytes+to-from), opBytes, Position{Offset: from})
		ops = append(ops, appendPieces(op, pieces))
	}
	for _, op := range ops {
		emit(op)
	}
	return caughtUp
}
