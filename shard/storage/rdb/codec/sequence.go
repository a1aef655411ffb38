package codec

import (
	"encoding/binary"
	"math"

	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
)

// The encodings of a sequence. Redis 7 writes listpacks, earlier versions wrote ziplists, and very old versions wrote
// zipmaps.
const (
	Listpack = iota
	Ziplist
	Zipmap
)

// Sequence iterates over the strings of a compactly encoded collection. A returned string stays valid across one
// further call to Next, so that a field and its value can be used together.
type Sequence struct {
	rest      []byte
	head      []byte // the header; needed only for ziplists and zipmaps
	form      byte
	Malformed bool // set by Next, or by a caller that rejects a string
	parity    int
	digits    [2][num.MaxIntLen]byte

	n          int // number of strings read so far
	prevLen    int // size of the previous ziplist entry
	prevOffset int // offset of that entry
}

// headerSizes is the header size in bytes of each encoding.
var headerSizes = [...]int{Listpack: listpack.Start, Ziplist: 10, Zipmap: 1}

// terminator is the last byte in every encoding.
const terminator = 0xFF

// NewSequence returns an iterator over the strings in b, which may be malformed.
func NewSequence(form byte, b []byte) *Sequence {
	s := &Sequence{form: form}
	s.Malformed = len(b) <= headerSizes[form] || b[len(b)-1] != terminator
	switch {
	case s.Malformed:
	case form == Listpack:
		if !listpack.Valid(b) {
			b = listpack.FromOldLayout(b)
			s.Malformed = !listpack.Valid(b)
		}
	case form == Ziplist:
		s.Malformed = binary.LittleEndian.Uint32(b) != uint32(len(b))
	}
	if !s.Malformed {
		s.head, s.rest, s.prevOffset = b[:headerSizes[form]], b[headerSizes[form]:len(b)-1], headerSizes[form]
	}
	return s
}

// Complete reports whether the sequence was well-formed and consistent with its header. Call it after reading the last
// string.
func (s *Sequence) Complete() bool {
	switch {
	case s.Malformed:
		return false
	case s.form == Ziplist:
		count := int(binary.LittleEndian.Uint16(s.head[8:]))
		return int(binary.LittleEndian.Uint32(s.head[4:])) == s.prevOffset && (count == s.n || count == math.MaxUint16)
	case s.form == Zipmap:
		return s.n%2 == 0 && (int(s.head[0]) == s.n/2 || s.head[0] >= longLength)
	}
	return true
}

// Remaining returns the number of bytes that have not been read yet.
func (s *Sequence) Remaining() int { return len(s.rest) }

// Require returns the next string. If there is none, the sequence is malformed.
func (s *Sequence) Require() (text []byte, ok bool) {
	text, ok = s.Next()
	s.Malformed = s.Malformed || !ok
	return text, ok
}

// Next returns the next string. ok is false at the end, or if the input is malformed.
func (s *Sequence) Next() (text []byte, ok bool) {
	if len(s.rest) == 0 || s.Malformed {
		return nil, false
	}
	s.parity = 1 - s.parity
	s.n++
	switch s.form {
	case Listpack:
		v := listpack.ValueAt(s.rest)
		s.rest = s.rest[listpack.SizeAt(s.rest):]
		if v.IsInt() {
			return s.integer(v.Int), true
		}
		return v.Str, true
	case Ziplist:
		left := len(s.rest)
		s.prevOffset += s.prevLen
		text = s.ziplistEntry()
		s.prevLen = left - len(s.rest)
	default:
		text = s.zipmapEntry()
	}
	return text, !s.Malformed
}

func (s *Sequence) integer(n int64) []byte { return num.AppendInt(s.digits[s.parity][:0], n) }

// cut consumes and returns the next n bytes. If fewer remain, it marks the sequence as malformed and returns up to 8
// zeros, so that callers can decode an integer without a check.
func (s *Sequence) cut(n uint64) []byte {
	if n > uint64(len(s.rest)) {
		s.Malformed, s.rest = true, nil
		return make([]byte, min(n, 8))
	}
	b := s.rest[:n:n]
	s.rest = s.rest[n:]
	return b
}

// First bytes of the integer encodings in a ziplist. A short integer is stored in that byte itself.
const (
	zipInt16 = 0xC0
	zipInt32 = 0xD0
	zipInt64 = 0xE0
	zipInt24 = 0xF0
	zipInt8  = 0xFE
	zipShort = 0xF1 // 0xF1 is 0 and 0xFD is 12
)

// longLength is a marker byte that precedes a four-byte length. In a ziplist this is the previous entry's length, and
// in a zipmap it is the next string's length.
const longLength = 254

// ziplistEntry reads a ziplist entry, which consists of the previous entry's length, the encoding and length, and the
// data.
func (s *Sequence) ziplistEntry() []byte {
	prevLen := int(s.cut(1)[0])
	if prevLen == longLength {
		prevLen = int(binary.LittleEndian.Uint32(s.cut(4)))
	}
	s.Malformed = s.Malformed || prevLen != s.prevLen
	switch b := s.cut(1)[0]; {
	case s.Malformed:
		return nil
	case b < 0x40:
		return s.cut(uint64(b))
	case b < 0x80:
		return s.cut(uint64(b&0x3F)<<8 | uint64(s.cut(1)[0]))
	case b == 0x80:
		return s.cut(uint64(binary.BigEndian.Uint32(s.cut(4))))
	case b == zipInt8:
		return s.integer(int64(int8(s.cut(1)[0])))
	case b == zipInt16:
		return s.integer(int64(int16(binary.LittleEndian.Uint16(s.cut(2)))))
	case b == zipInt24:
		n := s.cut(3)
		return s.integer(int64(int32(uint32(n[0])<<8|uint32(n[1])<<16|uint32(n[2])<<24) >> 8))
	case b == zipInt32:
		return s.integer(int64(int32(binary.LittleEndian.Uint32(s.cut(4)))))
	case b == zipInt64:
		return s.integer(int64(binary.LittleEndian.Uint64(s.cut(8))))
	case b >= zipShort && b < zipInt8:
		return s.integer(int64(b - zipShort))
	}
	s.Malformed = true
	return nil
}

// zipmapEntry reads a zipmap string. Every value is preceded by a byte that gives the number of unused bytes after it.
func (s *Sequence) zipmapEntry() []byte {
	n := uint64(s.cut(1)[0])
	switch {
	case n == longLength:
		n = uint64(binary.LittleEndian.Uint32(s.cut(4)))
	case n > longLength:
		s.Malformed = true
	}
	if s.parity == 1 {
		return s.cut(n)
	}
	unused := uint64(s.cut(1)[0])
	text := s.cut(n)
	s.cut(unused)
	return text
}
