package rdb

import (
	"encoding/binary"
	"math"

	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
)

// The forms of a sequence. Redis 7 writes listpacks, before it had ziplists, and long ago zipmaps.
const (
	formListpack = iota
	formZiplist
	formZipmap
)

// sequence is the texts of a small collection. Its next text and the one before are valid together.
type sequence struct {
	rest   []byte
	head   []byte // in the forms of before Redis 7
	form   byte
	bad    bool // it is malformed
	odd    int
	digits [2][num.MaxIntLen]byte

	n       int // texts so far
	prevLen int // bytes of the last entry of a ziplist
	at      int // where it begins
}

// heads are how many bytes stand before the texts.
var headerSizes = [...]int{formListpack: listpack.Start, formZiplist: 10, formZipmap: 1}

// terminator ends every form.
const terminator = 0xFF

// sequenceOf reads the texts of b, which may be malformed.
func newSequence(form byte, b []byte) *sequence {
	s := &sequence{form: form}
	s.bad = len(b) <= headerSizes[form] || b[len(b)-1] != terminator
	switch {
	case s.bad:
	case form == formListpack:
		s.bad = !listpack.Valid(b)
	case form == formZiplist:
		s.bad = binary.LittleEndian.Uint32(b) != uint32(len(b))
	}
	if !s.bad {
		s.head, s.rest, s.at = b[:headerSizes[form]], b[headerSizes[form]:len(b)-1], headerSizes[form]
	}
	return s
}

// whole tells, after the last text, whether there were as many as the sequence says of itself.
func (s *sequence) complete() bool {
	switch {
	case s.bad:
		return false
	case s.form == formZiplist:
		count := int(binary.LittleEndian.Uint16(s.head[8:]))
		return int(binary.LittleEndian.Uint32(s.head[4:])) == s.at && (count == s.n || count == math.MaxUint16)
	case s.form == formZipmap:
		return s.n%2 == 0 && (int(s.head[0]) == s.n/2 || s.head[0] >= longLength)
	}
	return true
}

// next returns the next text; false: there is none, or the rest is malformed.
func (s *sequence) next() (text []byte, ok bool) {
	if len(s.rest) == 0 || s.bad {
		return nil, false
	}
	s.odd = 1 - s.odd
	s.n++
	switch s.form {
	case formListpack:
		v := listpack.ValueAt(s.rest)
		s.rest = s.rest[listpack.SizeAt(s.rest):]
		if v.IsInt() {
			return s.integer(v.Int), true
		}
		return v.Str, true
	case formZiplist:
		left := len(s.rest)
		s.at += s.prevLen
		text = s.ziplistEntry()
		s.prevLen = left - len(s.rest)
	default:
		text = s.zipmapEntry()
	}
	return text, !s.bad
}

func (s *sequence) integer(n int64) []byte { return num.AppendInt(s.digits[s.odd][:0], n) }

// cut returns the next n bytes.
func (s *sequence) cut(n uint64) []byte {
	if n > uint64(len(s.rest)) {
		s.bad, s.rest = true, nil
		return make([]byte, min(n, 8))
	}
	b := s.rest[:n:n]
	s.rest = s.rest[n:]
	return b
}

// Integers in ziplists, by their first byte. The bits of a short one are in it.
const (
	zipInt16 = 0xC0
	zipInt32 = 0xD0
	zipInt64 = 0xE0
	zipInt24 = 0xF0
	zipInt8  = 0xFE
	zipShort = 0xF1 // is 0, 0xFD is 12
)

// longBefore stands before a length of four bytes, in ziplists that of the entry before, in zipmaps the next.
const longLength = 254

// zipped reads an entry of a ziplist: the length of the one before it, then kind and length, then the text.
func (s *sequence) ziplistEntry() []byte {
	prevLen := int(s.cut(1)[0])
	if prevLen == longLength {
		prevLen = int(binary.LittleEndian.Uint32(s.cut(4)))
	}
	s.bad = s.bad || prevLen != s.prevLen
	switch b := s.cut(1)[0]; {
	case s.bad:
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
	s.bad = true
	return nil
}

// mapped reads a text of a zipmap: every second one has a byte before it that tells how many unused bytes are
// behind it.
func (s *sequence) zipmapEntry() []byte {
	n := uint64(s.cut(1)[0])
	switch {
	case n == longLength:
		n = uint64(binary.LittleEndian.Uint32(s.cut(4)))
	case n > longLength:
		s.bad = true
	}
	if s.odd == 1 {
		return s.cut(n)
	}
	unused := uint64(s.cut(1)[0])
	text := s.cut(n)
	s.cut(unused)
	return text
}
