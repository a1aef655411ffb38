package codec

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/troupedb/troupe/shard/data/num"
)

const (
	// readBuffer is the size of the input buffer in bytes.
	readBuffer = 256 << 10
	// maxText is the maximum length of a string in the input. It exceeds what Redis allows.
	maxText = 1 << 30
	// MaxRetainedBuffer is the maximum size in bytes of a buffer that is kept for reuse.
	MaxRetainedBuffer = 1 << 20
)

var errTruncated = errors.New("the input ends too early")

// source reads from a file or from a payload in memory. The first error is stored in err, and all later reads return
// empty values. A returned string is valid until the next read.
type source struct {
	in          io.Reader // nil if buf holds the entire input
	buf         []byte
	pos         int   // index of the next byte in buf
	base        int64 // offset of buf in the input
	crc         uint64
	checksummed int // number of bytes of buf that crc covers
	err         error
	budget      budget

	digits    [num.MaxIntLen]byte
	longBuf   []byte // holds a string that was longer than buf
	expandBuf []byte // holds a decompressed string
}

// Offset returns the position of the next byte in the input.
func (s *source) Offset() int64 { return s.base + int64(s.pos) }

// Err returns the first error, or nil.
func (s *source) Err() error { return s.err }

// Rest returns the bytes that have been taken from the input but not consumed.
func (s *source) Rest() []byte { return s.buf[s.pos:] }

// Checksum returns the checksum of the bytes consumed so far.
func (s *source) Checksum() uint64 {
	s.updateChecksum()
	return s.crc
}

// Fail ends the read with an error, unless it has failed already. The arguments are those of fmt.Errorf.
func (s *source) Fail(format string, args ...any) {
	if s.err == nil {
		s.err = fmt.Errorf(format, args...)
		s.base = s.Offset()
		s.in, s.buf, s.pos, s.checksummed = nil, nil, 0, 0
	}
}

// ensure makes n more bytes available in buf and reports whether it succeeded. n must not exceed the capacity of buf.
func (s *source) ensure(n int) bool { return len(s.buf)-s.pos >= n || s.fill(n) }

func (s *source) fill(n int) bool {
	if s.in == nil {
		s.Fail("%w", errTruncated)
		return false
	}
	s.updateChecksum()
	s.base += int64(s.pos)
	s.buf = s.buf[:copy(s.buf[:cap(s.buf)], s.buf[s.pos:])]
	s.pos, s.checksummed = 0, 0
	got, err := io.ReadAtLeast(s.in, s.buf[len(s.buf):cap(s.buf)], n-len(s.buf))
	s.buf = s.buf[:len(s.buf)+got]
	switch {
	case err == io.EOF || err == io.ErrUnexpectedEOF:
		s.pos = len(s.buf)
		s.Fail("%w", errTruncated)
	case err != nil:
		s.Fail("%w", err)
	}
	return err == nil
}

// updateChecksum adds the bytes consumed so far to crc.
func (s *source) updateChecksum() {
	s.crc = Checksum(s.crc, s.buf[s.checksummed:s.pos])
	s.checksummed = s.pos
}

// Byte reads one byte.
func (s *source) Byte() byte {
	if !s.ensure(1) {
		return 0
	}
	s.pos++
	return s.buf[s.pos-1]
}

// Bytes returns the next n bytes. n must not exceed 8.
func (s *source) Bytes(n int) []byte {
	if !s.ensure(n) {
		return make([]byte, n)
	}
	s.pos += n
	return s.buf[s.pos-n : s.pos]
}

// Uint64 reads a little-endian number of 8 bytes.
func (s *source) Uint64() uint64 { return binary.LittleEndian.Uint64(s.Bytes(8)) }

// lengthOrEncoding reads a length. If special is true, n is a string encoding instead.
func (s *source) lengthOrEncoding() (n uint64, special bool) {
	switch b := s.Byte(); {
	case b&lengthMask == length6:
		return uint64(b), false
	case b&lengthMask == length14:
		return uint64(b&^lengthMask)<<8 | uint64(s.Byte()), false
	case b&lengthMask == lengthMask:
		return uint64(b &^ lengthMask), true
	case b == length32:
		return uint64(binary.BigEndian.Uint32(s.Bytes(4))), false
	case b == length64:
		return binary.BigEndian.Uint64(s.Bytes(8)), false
	default:
		s.Fail("invalid length prefix %#x", b)
		return 0, false
	}
}

// Length reads a length-encoded number.
func (s *source) Length() uint64 {
	n, special := s.lengthOrEncoding()
	if special {
		s.Fail("expected a number but found a string encoding")
		return 0
	}
	return n
}

// textLength reads the length of a string.
func (s *source) textLength() int {
	n := s.Length()
	if !s.checkLength(n) {
		return 0
	}
	return int(n)
}

func (s *source) checkLength(n uint64) bool {
	if n > maxText {
		s.Fail("string of %d bytes exceeds the limit of %d", n, maxText)
	}
	return n <= maxText
}

// Text reads a string in any encoding.
func (s *source) Text() []byte {
	n, special := s.lengthOrEncoding()
	if !special {
		if !s.checkLength(n) {
			return nil
		}
		return s.Raw(int(n))
	}
	return s.encodedText(n)
}

// encodedText reads a string that has the special encoding n.
func (s *source) encodedText(n uint64) []byte {
	switch n {
	case textInt8:
		return num.AppendInt(s.digits[:0], int64(int8(s.Byte())))
	case textInt16:
		return num.AppendInt(s.digits[:0], int64(int16(binary.LittleEndian.Uint16(s.Bytes(2)))))
	case textInt32:
		return num.AppendInt(s.digits[:0], int64(int32(binary.LittleEndian.Uint32(s.Bytes(4)))))
	case textLZF:
		return s.compressed()
	}
	s.Fail("unknown string encoding %d", n)
	return nil
}

func (s *source) compressed() []byte {
	compressedLen, n := s.textLength(), s.textLength()
	if n > compressedLen*lzfGrowth {
		s.Fail("uncompressed length %d is impossible for compressed length %d", n, compressedLen)
		return nil
	}
	packed := s.Raw(compressedLen)
	if !s.CheckFits(n) {
		return nil
	}
	var ok bool
	if s.expandBuf, ok = decompress(slices.Grow(s.expandBuf[:0], n), packed, n); !ok {
		s.Fail("corrupt compressed string")
	}
	return s.expandBuf
}

// Raw reads n bytes. It allocates memory only as the data arrives.
func (s *source) Raw(n int) []byte {
	if n <= len(s.buf)-s.pos || s.in != nil && n <= cap(s.buf) {
		if !s.ensure(n) {
			return nil
		}
		s.pos += n
		return s.buf[s.pos-n : s.pos : s.pos]
	}
	s.longBuf = s.longBuf[:0]
	for len(s.longBuf) < n && s.ensure(1) {
		part := s.buf[s.pos:min(len(s.buf), s.pos+n-len(s.longBuf))]
		s.longBuf = append(s.longBuf, part...)
		s.pos += len(part)
	}
	return s.longBuf
}

// ReleaseBuffers drops the buffers that have grown beyond MaxRetainedBuffer.
func (s *source) ReleaseBuffers() {
	if cap(s.longBuf) > MaxRetainedBuffer {
		s.longBuf = nil
	}
	if cap(s.expandBuf) > MaxRetainedBuffer {
		s.expandBuf = nil
	}
}
