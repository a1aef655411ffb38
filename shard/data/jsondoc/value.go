package jsondoc

import (
	"encoding/binary"
	"math"
	"math/big"
)

const (
	// MaxDepth is how many containers may be nested in each other. It is the limit of RedisJSON.
	MaxDepth = 127
	// MaxBytes limits the size of a document, so that its offsets fit in 32 bits.
	MaxBytes = 1 << 30
)

// Kind is the type of a JSON value.
type Kind byte

// The kinds of value.
const (
	Null Kind = iota
	Bool
	Integer
	Float
	String
	Array
	Object
)

// The tags are stored in logs and checkpoints, so they must never change.
const (
	tagNull = iota
	tagFalse
	tagTrue
	tagInt
	tagUint
	tagFloat
	tagString
	tagReference // see reference
	tagRun

	tagArray       = 0x20 // plus a Format
	tagObject      = 0x28
	tagSmallInt    = 0x40 // plus the number
	tagShortString = 0x80 // plus the length

	wideFlag   = 0x10 // is set in the tag of a container whose size and count take four bytes each
	formatMask = 0x07

	maxSmallInt    = tagShortString - tagSmallInt - 1
	maxShortString = math.MaxUint8 - tagShortString
)

// The sizes of headers, including the tag.
const (
	narrowHeaderBytes = 3
	wideHeaderBytes   = 9
	stringHeaderBytes = 5
)

// Value is a view of one value in a document. It is valid as long as the document's bytes are. The zero Value is a null
// that belongs to no document.
type Value struct {
	data   []byte // the whole entry, or only the number if format is not Mixed
	pages  *Pages // nil in a packed document
	offset uint32 // identifies the value; it counts the bytes before it as Size does
	format Format // of the array that contains the value
	depth  uint8
	// isElement is set if the value is a child of an array.
	isElement bool
}

// Root returns the outermost value of a packed document, which must be valid; see Valid.
func Root(document []byte) Value { return Value{data: document} }

// IsPaged reports whether the content of v is in pages of its own.
func (v Value) IsPaged() bool {
	return len(v.data) == referenceBytes && v.data[0] == tagReference // A float without a tag is shorter.
}

// Size returns the number of bytes that v takes in its document, without those that only connect pages.
func (v Value) Size() int {
	if v.IsPaged() {
		return wideHeaderBytes + int(reference(v.data).size())
	}
	return len(v.data)
}

// layout returns the tag of a container without wideFlag, even if the container is paged.
func (v Value) layout() byte {
	if v.data[0] == tagReference {
		return reference(v.data).layout()
	}
	return v.data[0] &^ wideFlag
}

// Depth returns the number of containers around v.
func (v Value) Depth() int { return int(v.depth) }

// IsElement reports whether v is a child of an array.
func (v Value) IsElement() bool { return v.isElement }

// Contains reports whether other, which must be from the same document, is v or is nested in v.
func (v Value) Contains(other Value) bool {
	return other.offset >= v.offset && int(other.offset-v.offset) < v.Size()
}

var scalarKinds = [...]Kind{
	tagNull: Null, tagFalse: Bool, tagTrue: Bool, tagInt: Integer, tagUint: Integer, tagFloat: Float, tagString: String,
}

// Kind returns the type of v.
func (v Value) Kind() Kind {
	if v.format != Mixed {
		return Float
	}
	if len(v.data) == 0 {
		return Null
	}
	tag := v.data[0]
	if tag == tagReference {
		tag = v.data[1]
	}
	switch {
	case tag >= tagShortString:
		return String
	case tag >= tagSmallInt:
		return Integer
	case tag&^wideFlag == tagObject:
		return Object
	case tag >= tagArray:
		return Array
	default:
		return scalarKinds[tag]
	}
}

// IsContainer reports whether v is an array or an object.
func (v Value) IsContainer() bool { return v.Kind() >= Array }

// IsNumber reports whether v is an integer or a float.
func (v Value) IsNumber() bool { return v.Kind() == Integer || v.Kind() == Float }

// Bool returns the value of a boolean.
func (v Value) Bool() bool { return v.data[0] == tagTrue }

// Int returns the value of an integer. ok is false if v is of another kind, or above the range of int64.
func (v Value) Int() (n int64, ok bool) {
	switch {
	case v.Kind() != Integer || v.data[0] == tagUint:
		return 0, false
	case v.data[0] == tagInt:
		n, _ = binary.Varint(v.data[1:])
		return n, true
	}
	return int64(v.data[0] - tagSmallInt), true
}

// uint returns the value of an integer that is above the range of int64.
func (v Value) uint() uint64 { return binary.LittleEndian.Uint64(v.data[1:]) }

// BigInt returns the value of an integer.
func (v Value) BigInt() *big.Int {
	if n, ok := v.Int(); ok {
		return big.NewInt(n)
	}
	return new(big.Int).SetUint64(v.uint())
}

// Float returns the value of a number. A large integer is rounded.
func (v Value) Float() float64 {
	switch {
	case v.format != Mixed:
		return v.format.decode(v.data)
	case v.data[0] == tagFloat:
		return Float64.decode(v.data[1:])
	case v.data[0] == tagUint:
		return float64(v.uint())
	}
	n, _ := v.Int()
	return float64(n)
}

// Text returns the bytes of a string, without escapes.
func (v Value) Text() []byte {
	if v.IsPaged() {
		return v.pages.page(reference(v.data).id())[1:]
	}
	return packedText(v.data)
}

func packedText(entry []byte) []byte {
	if entry[0] == tagString {
		return entry[stringHeaderBytes:]
	}
	return entry[1:]
}

// Len returns the number of children of a container, and 0 for any other value.
func (v Value) Len() int {
	switch {
	case !v.IsContainer():
		return 0
	case v.IsPaged():
		return reference(v.data).count()
	case v.data[0]&wideFlag != 0:
		return int(binary.LittleEndian.Uint32(v.data[5:]))
	}
	return int(v.data[2])
}

// Format returns the format of an array's elements. For any other value, it returns that of the array around it.
func (v Value) Format() Format {
	if v.Kind() == Array {
		return formatOf(v.layout())
	}
	return v.format
}

// entrySize returns the size of the entry with which b begins.
func entrySize(b []byte) int {
	switch tag := b[0]; {
	case tag >= tagShortString:
		return 1 + int(tag-tagShortString)
	case tag >= tagSmallInt, tag <= tagTrue:
		return 1
	case tag >= tagArray|wideFlag:
		return wideHeaderBytes + int(binary.LittleEndian.Uint32(b[1:]))
	case tag >= tagArray:
		return narrowHeaderBytes + int(b[1])
	case tag == tagString:
		return stringHeaderBytes + int(binary.LittleEndian.Uint32(b[1:]))
	case tag == tagInt:
		_, n := binary.Uvarint(b[1:])
		return 1 + n
	case tag >= tagReference:
		return referenceBytes
	}
	return 1 + Float64.width()
}

// Height returns how many containers are nested in each other within v, including v itself.
func (v Value) Height() (height int) {
	if !v.IsContainer() {
		return 0
	}
	if v.IsPaged() {
		return reference(v.data).height()
	}
	for c := v.Children(); c.Value.format == Mixed && c.Next(); {
		height = max(height, c.Value.Height())
	}
	return height + 1
}

// IsWide reports whether the packed value v is or contains a container with more than n children. An array of floats
// does not count, because its elements are found without reading the others.
func (v Value) IsWide(n int) bool {
	if v.Size() <= n || v.Format() != Mixed {
		return false
	}
	for c := v.Children(); v.Len() <= n && c.Next(); {
		if len(c.Value.data) > n && c.Value.IsWide(n) {
			return true
		}
	}
	return v.Len() > n
}
