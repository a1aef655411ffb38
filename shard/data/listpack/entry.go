package listpack

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/troupedb/troupe/shard/data/num"
)

// Encoding bytes. Those with fewer than eight fixed bits use the remaining bits for data.
const (
	enc6Str  = 0x80 // 10xxxxxx, length in x
	enc13Int = 0xc0 // 110xxxxx, high bits in x
	enc12Str = 0xe0 // 1110xxxx, high bits of the length in x
	enc32Str = 0xf0
	enc16Int = 0xf1
	enc24Int = 0xf2
	enc32Int = 0xf3
	enc64Int = 0xf4
	eof      = 0xff
)

// Maximum data lengths of the short string encodings, in bytes.
const (
	max6Str  = 1<<6 - 1
	max12Str = 1<<12 - 1
)

// Value is a decoded element. It is the integer Int if Str is nil, and the string Str otherwise. Str aliases the pack
// and is valid until the pack is modified.
type Value struct {
	Str []byte
	Int int64
}

// IsInt reports whether the element is stored as an integer.
func (v Value) IsInt() bool { return v.Str == nil }

// Append appends the element's text to dst.
func (v Value) Append(dst []byte) []byte {
	if v.IsInt() {
		return num.AppendInt(dst, v.Int)
	}
	return append(dst, v.Str...)
}

// Len returns the length of the element's text in bytes.
func (v Value) Len() int {
	if v.IsInt() {
		return num.IntLen(v.Int)
	}
	return len(v.Str)
}

// Equal reports whether b is the element's text.
func (v Value) Equal(b []byte) bool {
	if v.IsInt() {
		n, ok := num.ParseInt(b)
		return ok && n == v.Int
	}
	return bytes.Equal(v.Str, b)
}

// Entry is an element that is ready to be written, with its encoding already chosen.
type Entry struct {
	str  []byte
	int  int64
	head int // size of a string's header; 0 for an integer
	enc  int // size of the encoding, length and data
	back int // size of the trailing length
}

// Str returns the entry for b, which must stay unchanged until it is written.
func Str(b []byte) Entry {
	if v, ok := num.ParseInt(b); ok {
		return Int(v)
	}
	head := 1
	switch {
	case len(b) > max12Str:
		head = 5
	case len(b) > max6Str:
		head = 2
	}
	enc := head + len(b)
	return Entry{str: b, head: head, enc: enc, back: backLen(enc)}
}

// Int returns the entry for v.
func Int(v int64) Entry { return Entry{int: v, enc: intLen(v), back: 1} }

// Size returns the number of bytes that Put writes.
func (e *Entry) Size() int { return e.enc + e.back }

// Put writes the entry to the first Size bytes of dst.
func (e *Entry) Put(dst []byte) {
	n := len(e.str)
	switch e.head {
	case 0:
		putInt(dst, e.int, e.enc)
	case 1:
		dst[0] = enc6Str | byte(n)
	case 2:
		dst[0], dst[1] = enc12Str|byte(n>>8), byte(n)
	default:
		dst[0] = enc32Str
		binary.LittleEndian.PutUint32(dst[1:], uint32(n))
	}
	copy(dst[e.head:], e.str)
	putBack(dst[e.enc:e.enc+e.back], e.enc)
}

// intLen returns the encoded length of v in bytes.
func intLen(v int64) int {
	switch {
	case 0 <= v && v <= 127:
		return 1
	case -1<<12 <= v && v < 1<<12:
		return 2
	case math.MinInt16 <= v && v <= math.MaxInt16:
		return 3
	case -1<<23 <= v && v < 1<<23:
		return 4
	case math.MinInt32 <= v && v <= math.MaxInt32:
		return 5
	}
	return 9
}

func putInt(dst []byte, v int64, enc int) {
	switch enc {
	case 1:
		dst[0] = byte(v)
	case 2:
		dst[0], dst[1] = enc13Int|byte(v>>8)&0x1f, byte(v)
	case 3:
		dst[0] = enc16Int
		binary.LittleEndian.PutUint16(dst[1:], uint16(v))
	case 4:
		dst[0], dst[1], dst[2], dst[3] = enc24Int, byte(v), byte(v>>8), byte(v>>16)
	case 5:
		dst[0] = enc32Int
		binary.LittleEndian.PutUint32(dst[1:], uint32(v))
	default:
		dst[0] = enc64Int
		binary.LittleEndian.PutUint64(dst[1:], uint64(v))
	}
}

// backLen returns the size of the trailer that stores the length enc, at seven bits per byte. Older servers differ for
// three lengths; see Portable.
func backLen(enc int) int {
	switch {
	case enc < 1<<7:
		return 1
	case enc < 1<<14:
		return 2
	case enc < 1<<21:
		return 3
	case enc < 1<<28:
		return 4
	}
	return 5
}

// putBack writes enc to dst, seven bits per byte, most significant first. Every byte except the first has its high bit
// set, so that a reader going backward knows where to stop.
func putBack(dst []byte, enc int) {
	for i := len(dst) - 1; i > 0; i-- {
		dst[i] = byte(enc) | 0x80
		enc >>= 7
	}
	dst[0] = byte(enc)
}

// encodedLen returns the size of the encoding, length and data of the entry at b[0], or 0 if its encoding byte is
// invalid. It reads up to 5 bytes.
func encodedLen(b []byte) int {
	switch c := b[0]; {
	case c < enc6Str:
		return 1
	case c < enc13Int:
		return 1 + int(c&0x3f)
	case c < enc12Str:
		return 2
	case c < enc32Str:
		return 2 + int(c&0x0f)<<8 + int(b[1])
	case c == enc32Str:
		return 5 + int(binary.LittleEndian.Uint32(b[1:]))
	case c <= enc32Int:
		return 3 + int(c-enc16Int)
	case c == enc64Int:
		return 9
	}
	return 0
}

// sizes maps the first byte of an entry to its total size, or to 0 if that byte does not determine the size.
var sizes = func() (table [256]uint8) {
	for c := range enc64Int + 1 {
		if c < enc12Str || c > enc32Str {
			table[c] = uint8(sizeSlow([]byte{byte(c)}))
		}
	}
	return table
}()

// SizeAt returns the total size in bytes of the entry that starts at b[0].
func SizeAt(b []byte) int {
	if n := sizes[b[0]]; n != 0 {
		return int(n)
	}
	return sizeSlow(b)
}

func sizeSlow(b []byte) int {
	enc := encodedLen(b)
	return enc + backLen(enc)
}

// SizeBefore returns the total size in bytes of the last entry in b.
func SizeBefore(b []byte) int {
	enc, shift := 0, 0
	for i := len(b) - 1; ; i-- {
		enc |= int(b[i]&0x7f) << shift
		shift += 7
		if b[i] < 0x80 {
			return enc + len(b) - i
		}
	}
}

// ValueAt decodes the entry that starts at b[0].
func ValueAt(b []byte) Value {
	switch c := b[0]; {
	case c < enc6Str:
		return Value{Int: int64(c)}
	case c < enc13Int:
		n := 1 + int(c&0x3f)
		return Value{Str: b[1:n:n]}
	case c < enc12Str:
		return Value{Int: signed(uint64(c&0x1f)<<8|uint64(b[1]), 13)}
	case c < enc32Str:
		n := encodedLen(b)
		return Value{Str: b[2:n:n]}
	case c == enc32Str:
		n := encodedLen(b)
		return Value{Str: b[5:n:n]}
	case c == enc16Int:
		return Value{Int: int64(int16(binary.LittleEndian.Uint16(b[1:])))}
	case c == enc24Int:
		return Value{Int: signed(uint64(b[1])|uint64(b[2])<<8|uint64(b[3])<<16, 24)}
	case c == enc32Int:
		return Value{Int: int64(int32(binary.LittleEndian.Uint32(b[1:])))}
	}
	return Value{Int: int64(binary.LittleEndian.Uint64(b[1:]))}
}

// signed sign-extends a two's complement number of the given bit width.
func signed(u uint64, bits int) int64 { return int64(u<<(64-bits)) >> (64 - bits) }
