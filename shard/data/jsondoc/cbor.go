package jsondoc

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"unicode/utf8"
)

// RedisJSON 8.8 saves documents as CBOR (RFC 8949) with definite lengths, and arrays of numbers as the little-endian
// typed arrays of RFC 8746.

// The major types, in the upper three bits of an item's first byte.
const (
	cborUnsigned = iota << 5
	cborNegative
	cborBytes
	cborText
	cborArray
	cborMap
	cborTag
	cborSimple

	cborInfoMask = 1<<5 - 1
)

// The values of the lower five bits. A value below cborArgument is itself the item's argument.
const (
	cborFalse = 20 + iota
	cborTrue
	cborNull
	_
	cborArgument // An argument of one byte follows, and one twice as long for each of the next three values.
	cborFloat16
	cborFloat32
	cborFloat64
)

// cborFloatTags holds the tag for an array of each Format. That of BFloat16 is private to RedisJSON.
var cborFloatTags = [...]uint64{Mixed: math.MaxUint64, Float16: 84, BFloat16: 0x10000, Float32: 85, Float64: 86}

// cborIntegerTags describes the elements of the typed arrays of integers, by tag.
var cborIntegerTags = map[uint64]struct {
	width  int
	signed bool
}{
	64: {1, false}, 69: {2, false}, 70: {4, false}, 71: {8, false},
	72: {1, true}, 77: {2, true}, 78: {4, true}, 79: {8, true},
}

// ErrCBOR means that bytes are not the CBOR form of a document.
var ErrCBOR = errors.New("malformed CBOR")

// ParseCBOR appends the value that data encodes. It needs memory only in proportion to the length of data. The error is
// ErrCBOR or ErrTooLarge, and leaves b unchanged.
func (b *Builder) ParseCBOR(data []byte) error {
	if len(data) > MaxBytes {
		return ErrTooLarge
	}
	r, start := cborReader{b, data}, len(b.Buf)
	if !r.value(0) || len(r.rest) > 0 {
		b.Buf = b.Buf[:start]
		return ErrCBOR
	}
	return nil
}

// cborReader's methods return false if the input is malformed.
type cborReader struct {
	*Builder
	rest []byte
}

// head reads the first byte of an item and its argument.
func (r *cborReader) head() (first byte, argument uint64, ok bool) {
	if len(r.rest) == 0 || r.rest[0]&cborInfoMask > cborFloat64 {
		return 0, 0, false
	}
	first, r.rest = r.rest[0], r.rest[1:]
	info := first & cborInfoMask
	if info < cborArgument {
		return first, uint64(info), true
	}
	digits, ok := r.bytes(1 << (info - cborArgument))
	for _, digit := range digits {
		argument = argument<<8 | uint64(digit)
	}
	return first, argument, ok
}

func (r *cborReader) bytes(n uint64) (b []byte, ok bool) {
	if n > uint64(len(r.rest)) {
		return nil, false
	}
	b, r.rest = r.rest[:n], r.rest[n:]
	return b, true
}

// value reads an item that has depth containers around it.
func (r *cborReader) value(depth int) bool {
	first, n, ok := r.head()
	switch major := first &^ cborInfoMask; {
	case !ok:
		return false
	case major == cborUnsigned:
		r.Uint(n)
		return true
	case major == cborNegative:
		r.Int(^int64(n))
		return n <= math.MaxInt64
	case major == cborText:
		text, ok := r.bytes(n)
		r.String(text)
		return ok && utf8.Valid(text)
	case major == cborSimple:
		return r.simple(first&cborInfoMask, n)
	case major == cborBytes || depth == MaxDepth:
		return false
	case major == cborTag:
		return r.typedArray(n)
	default:
		return r.container(n, major == cborMap, depth+1)
	}
}

func (r *cborReader) simple(info byte, bits uint64) bool {
	var x float64
	switch info {
	case cborFalse, cborTrue:
		r.Bool(info == cborTrue)
		return true
	case cborNull:
		r.Null()
		return true
	case cborFloat16:
		x = fromFloat16(uint16(bits))
	case cborFloat32:
		x = float64(math.Float32frombits(uint32(bits)))
	case cborFloat64:
		x = math.Float64frombits(bits)
	default:
		return false
	}
	r.Float(x)
	return IsFinite(x)
}

func (r *cborReader) container(count uint64, isObject bool, depth int) bool {
	start := r.Begin()
	for range count {
		if isObject && (len(r.rest) == 0 || r.rest[0]&^cborInfoMask != cborText || !r.value(depth)) || !r.value(depth) {
			return false
		}
	}
	if isObject {
		r.endUntrustedObject(start, int(count))
	} else {
		r.EndArray(start, int(count), Mixed)
	}
	return true
}

func (r *cborReader) typedArray(tag uint64) bool {
	first, size, ok := r.head()
	body, complete := r.bytes(size)
	if !ok || !complete || first&^cborInfoMask != cborBytes {
		return false
	}
	start := r.Begin()
	if format := slices.Index(cborFloatTags[:], tag); format > 0 {
		r.Buf = append(r.Buf, body...)
		r.end(tagArray+byte(format), start, len(body)/Format(format).width())
		return Valid(r.Buf[start:])
	}
	element, known := cborIntegerTags[tag]
	if !known || len(body)%element.width != 0 {
		return false
	}
	for digits := range slices.Chunk(body, element.width) {
		var word [8]byte
		copy(word[len(word)-element.width:], digits)
		n, shift := binary.LittleEndian.Uint64(word[:]), 8*(len(word)-element.width)
		if element.signed {
			r.Int(int64(n) >> shift)
		} else {
			r.Uint(n >> shift)
		}
	}
	r.EndArray(start, len(body)/element.width, Mixed)
	return true
}

// AppendCBOR appends the CBOR form of v.
func AppendCBOR(dst []byte, v Value) []byte {
	switch v.Kind() {
	case Null:
		return append(dst, cborSimple|cborNull)
	case Bool:
		return append(dst, cborSimple|cborFalse+v.data[0]-tagFalse)
	case Integer:
		n, isSigned := v.Int()
		if !isSigned {
			return appendCBORHead(dst, cborUnsigned, v.uint())
		} else if n < 0 {
			return appendCBORHead(dst, cborNegative, uint64(^n))
		}
		return appendCBORHead(dst, cborUnsigned, uint64(n))
	case Float:
		return binary.BigEndian.AppendUint64(append(dst, cborSimple|cborFloat64), math.Float64bits(v.Float()))
	case String:
		return appendCBORString(dst, cborText, v.Text())
	}
	return appendCBORContainer(dst, v)
}

func appendCBORContainer(dst []byte, v Value) []byte {
	c := v.Children()
	switch {
	case v.Format() != Mixed:
		format := v.Format()
		dst = appendCBORHead(dst, cborTag, cborFloatTags[format])
		dst = appendCBORHead(dst, cborBytes, uint64(v.Len()*format.width()))
		for c.Next() {
			dst = format.append(dst, c.Value.Float())
		}
		return dst
	case c.isObject:
		dst = appendCBORHead(dst, cborMap, uint64(v.Len()))
	default:
		dst = appendCBORHead(dst, cborArray, uint64(v.Len()))
	}
	for c.Next() {
		if c.isObject {
			dst = appendCBORString(dst, cborText, c.Name)
		}
		dst = AppendCBOR(dst, c.Value)
	}
	return dst
}

func appendCBORString(dst []byte, major byte, b []byte) []byte {
	return append(appendCBORHead(dst, major, uint64(len(b))), b...)
}

func appendCBORHead(dst []byte, major byte, n uint64) []byte {
	if n < cborArgument {
		return append(dst, major|byte(n))
	}
	info, width := byte(cborArgument), 1
	for n>>(8*width) != 0 {
		info, width = info+1, 2*width
	}
	var word [8]byte
	binary.BigEndian.PutUint64(word[:], n)
	return append(append(dst, major|info), word[len(word)-width:]...)
}

// HasNarrowArray reports whether v contains an array whose Format is narrower than Float64, which text cannot express.
func (v Value) HasNarrowArray() bool {
	if format := v.Format(); format != Mixed {
		return format.IsNarrow()
	}
	for c := v.Children(); c.Next(); {
		if c.Value.IsContainer() && c.Value.HasNarrowArray() {
			return true
		}
	}
	return false
}
