package rdb

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/troupedb/troupe/shard/data/num"
)

const (
	// readBuffer is how many bytes are read at once.
	readBuffer = 256 << 10
	// maxText is the length of the longest text that is taken: more than Redis allows.
	maxText = 1 << 30
	// keptText is how much memory for texts is kept.
	maxRetainedBuffer = 1 << 20
)

var errTruncated = errors.New("it ends too early")

// source is what is read: a file, or a payload in memory. After an error err is set, and all that follows
// is empty. Texts are valid until the next one is read.
type source struct {
	in          io.Reader // nil: nothing follows buf
	buf         []byte
	at          int   // the next byte of buf
	base        int64 // how many bytes were before buf
	crc         uint64
	checksummed int // up to where buf is in crc
	err         error
	budget      budget

	digits    [num.MaxIntLen]byte
	longBuf   []byte // a text that was longer than buf
	expandBuf []byte // one that was compressed
}

// offset returns where the next byte is.
func (s *source) offset() int64 { return s.base + int64(s.at) }

func (s *source) fail(format string, args ...any) {
	if s.err == nil {
		s.err = fmt.Errorf(format, args...)
		s.base = s.offset()
		s.in, s.buf, s.at, s.checksummed = nil, nil, 0, 0
	}
}

// has tells whether n more bytes are in buf, which must have room for them.
func (s *source) ensure(n int) bool { return len(s.buf)-s.at >= n || s.fill(n) }

func (s *source) fill(n int) bool {
	if s.in == nil {
		s.fail("%w", errTruncated)
		return false
	}
	s.updateChecksum()
	s.base += int64(s.at)
	s.buf = s.buf[:copy(s.buf[:cap(s.buf)], s.buf[s.at:])]
	s.at, s.checksummed = 0, 0
	got, err := io.ReadAtLeast(s.in, s.buf[len(s.buf):cap(s.buf)], n-len(s.buf))
	s.buf = s.buf[:len(s.buf)+got]
	switch {
	case err == io.EOF || err == io.ErrUnexpectedEOF:
		s.at = len(s.buf)
		s.fail("%w", errTruncated)
	case err != nil:
		s.fail("%w", err)
	}
	return err == nil
}

// sum adds what was read to crc.
func (s *source) updateChecksum() {
	s.crc = checksum(s.crc, s.buf[s.checksummed:s.at])
	s.checksummed = s.at
}

func (s *source) byte() byte {
	if !s.ensure(1) {
		return 0
	}
	s.at++
	return s.buf[s.at-1]
}

// bytes returns the next n bytes, at most 8 of them.
func (s *source) bytes(n int) []byte {
	if !s.ensure(n) {
		return make([]byte, n)
	}
	s.at += n
	return s.buf[s.at-n : s.at]
}

func (s *source) uint64() uint64 { return binary.LittleEndian.Uint64(s.bytes(8)) }

// head reads a length, or with special how a text is written instead.
func (s *source) lengthOrEncoding() (n uint64, special bool) {
	switch b := s.byte(); {
	case b&lengthMask == length6:
		return uint64(b), false
	case b&lengthMask == length14:
		return uint64(b&^lengthMask)<<8 | uint64(s.byte()), false
	case b&lengthMask == lengthMask:
		return uint64(b &^ lengthMask), true
	case b == length32:
		return uint64(binary.BigEndian.Uint32(s.bytes(4))), false
	case b == length64:
		return binary.BigEndian.Uint64(s.bytes(8)), false
	default:
		s.fail("a length begins with %#x", b)
		return 0, false
	}
}

// length reads a length or a number.
func (s *source) length() uint64 {
	n, special := s.lengthOrEncoding()
	if special {
		s.fail("a text where a number belongs")
		return 0
	}
	return n
}

// textLength reads the length of a text.
func (s *source) textLength() int {
	n := s.length()
	if !s.checkLength(n) {
		return 0
	}
	return int(n)
}

func (s *source) checkLength(n uint64) bool {
	if n > maxText {
		s.fail("a text of %d bytes, more than %d", n, maxText)
	}
	return n <= maxText
}

// text reads a text.
func (s *source) text() []byte {
	n, special := s.lengthOrEncoding()
	if !special {
		if !s.checkLength(n) {
			return nil
		}
		return s.raw(int(n))
	}
	switch n {
	case textInt8:
		return num.AppendInt(s.digits[:0], int64(int8(s.byte())))
	case textInt16:
		return num.AppendInt(s.digits[:0], int64(int16(binary.LittleEndian.Uint16(s.bytes(2)))))
	case textInt32:
		return num.AppendInt(s.digits[:0], int64(int32(binary.LittleEndian.Uint32(s.bytes(4)))))
	case textLZF:
		return s.compressed()
	}
	s.fail("a text is written in an unknown way, %d", n)
	return nil
}

func (s *source) compressed() []byte {
	compressedLen, n := s.textLength(), s.textLength()
	if n > compressedLen*lzfGrowth {
		s.fail("%d bytes cannot be %d bytes compressed", n, compressedLen)
		return nil
	}
	packed := s.raw(compressedLen)
	if !s.canAfford(n) {
		return nil
	}
	var ok bool
	if s.expandBuf, ok = decompress(slices.Grow(s.expandBuf[:0], n), packed, n); !ok {
		s.fail("a compressed text is damaged")
	}
	return s.expandBuf
}

// raw reads n bytes. Memory is taken for what has arrived only.
func (s *source) raw(n int) []byte {
	if n <= len(s.buf)-s.at || s.in != nil && n <= cap(s.buf) {
		if !s.ensure(n) {
			return nil
		}
		s.at += n
		return s.buf[s.at-n : s.at : s.at]
	}
	s.longBuf = s.longBuf[:0]
	for len(s.longBuf) < n && s.ensure(1) {
		part := s.buf[s.at:min(len(s.buf), s.at+n-len(s.longBuf))]
		s.longBuf = append(s.longBuf, part...)
		s.at += len(part)
	}
	return s.longBuf
}

// trim gives back the memory of very long texts.
func (s *source) releaseBuffers() {
	if cap(s.longBuf) > maxRetainedBuffer {
		s.longBuf = nil
	}
	if cap(s.expandBuf) > maxRetainedBuffer {
		s.expandBuf = nil
	}
}
