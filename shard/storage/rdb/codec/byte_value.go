package codec

import (
	"slices"

	"github.com/troupedb/troupe/shard/keyspace"
)

// OpenByteValue starts the current value as an empty byte value.
func (d *Decoder) OpenByteValue() { d.Ops, d.isBytes = d.AppendByteValue(d.Ops, d.kind, true), true }

// PutBytes writes b into the current byte value, and charges it to the budget. offset must not exceed the value's
// length.
func (d *Decoder) PutBytes(offset int, b []byte) {
	if offset+len(b) > keyspace.MaxByteValue {
		d.Fail("the value exceeds the limit of %d bytes", keyspace.MaxByteValue)
	}
	if !d.Charge(len(b), len(b)) {
		return
	}
	for part := range slices.Chunk(b, BatchBytes) {
		if offset >= BatchBytes && d.BatchIsFull() { // A short value is never divided between batches.
			d.Flush()
		}
		d.Ops = keyspace.AppendBytes(d.Ops, offset, part)
		offset += len(part)
	}
}

// CopyModuleText passes a module's string to PutBytes in pieces, so the string can have any length. It returns the
// offset of its end.
func (d *Decoder) CopyModuleText(offset int) (end int) {
	put := func(piece []byte) {
		d.PutBytes(offset, piece)
		offset += len(piece)
	}
	d.expectTag(ModuleString)
	switch n, special := d.lengthOrEncoding(); {
	case !special:
		for ; n > 0 && d.err == nil; n -= min(n, rawPieceBytes) {
			put(d.Raw(int(min(n, rawPieceBytes))))
		}
	case n == textLZF:
		d.compressedPieces(put)
	default:
		put(d.encodedText(n))
	}
	return offset
}

// These are the numbers of bytes of input from which CopyModuleText makes one piece.
const (
	rawPieceBytes        = 64 << 10
	compressedPieceBytes = 8 << 10
)

// compressedPieces is like compressed, but keeps only the output that a back-reference can still reach.
func (s *source) compressedPieces(put func(piece []byte)) {
	input, output := s.Length(), s.Length()
	window := s.expandBuf[:0]
	for input > 0 && s.ensure(int(min(input, compressedPieceBytes))) {
		used, size := wholeRuns(s.Rest()[:min(input, compressedPieceBytes)])
		window = append(window[:0], window[max(len(window)-maxDistance, 0):]...)
		var ok bool
		window, ok = decompress(window, s.Raw(used), size)
		if !ok || used == 0 || uint64(size) > output {
			break
		}
		put(window[len(window)-size:])
		input, output = input-uint64(used), output-uint64(size)
	}
	s.expandBuf = window
	if input > 0 || output > 0 {
		s.Fail("corrupt compressed string")
	}
}
