package jsondoc

import (
	"cmp"
	"encoding/binary"
	"math"
)

// Builder appends entries to Buf. The arguments of its methods must not point into Buf.
//
// A container is built by calling Begin, appending its children, and calling EndArray or EndObject. A member of an
// object is a String followed by its value.
type Builder struct{ Buf []byte }

// Null appends null.
func (b *Builder) Null() { b.Buf = append(b.Buf, tagNull) }

// Bool appends a boolean.
func (b *Builder) Bool(v bool) {
	if v {
		b.Buf = append(b.Buf, tagTrue)
	} else {
		b.Buf = append(b.Buf, tagFalse)
	}
}

// Int appends an integer.
func (b *Builder) Int(n int64) {
	if n >= 0 && n <= maxSmallInt {
		b.Buf = append(b.Buf, tagSmallInt+byte(n))
	} else {
		b.Buf = binary.AppendVarint(append(b.Buf, tagInt), n)
	}
}

// Uint appends an integer.
func (b *Builder) Uint(n uint64) {
	if n <= math.MaxInt64 {
		b.Int(int64(n))
	} else {
		b.Buf = binary.LittleEndian.AppendUint64(append(b.Buf, tagUint), n)
	}
}

// Float appends a float, which must be finite.
func (b *Builder) Float(x float64) { b.Buf = Float64.append(append(b.Buf, tagFloat), x) }

// String appends a string, which must be valid UTF-8.
func (b *Builder) String(text []byte) {
	b.stringHeader(len(text))
	b.Buf = append(b.Buf, text...)
}

// Concat appends the string that consists of first and second.
func (b *Builder) Concat(first, second []byte) {
	b.stringHeader(len(first) + len(second))
	b.Buf = append(append(b.Buf, first...), second...)
}

func (b *Builder) stringHeader(n int) {
	if n <= maxShortString {
		b.Buf = append(b.Buf, tagShortString+byte(n))
	} else {
		b.Buf = binary.LittleEndian.AppendUint32(append(b.Buf, tagString), uint32(n))
	}
}

// Value appends a copy of v.
func (b *Builder) Value(v Value) {
	switch {
	case v.format != Mixed:
		b.Float(v.Float())
	case len(v.data) == 0:
		b.Null()
	default:
		b.Buf = append(b.Buf, v.data...)
	}
}

// Elements appends copies of the elements of array with the indexes [from, to).
func (b *Builder) Elements(array Value, from, to int) {
	c := array.Children()
	c.Skip(from)
	for range to - from {
		c.Next()
		b.Value(c.Value)
	}
}

// Begin begins a container, and returns the position to pass to EndArray or EndObject.
func (b *Builder) Begin() (start int) {
	b.Buf = append(b.Buf, make([]byte, wideHeaderBytes)...)
	return len(b.Buf) - wideHeaderBytes
}

// EndObject ends an object with count members, whose names must be distinct.
func (b *Builder) EndObject(start, count int) { b.end(tagObject, start, count) }

// EndArray ends an array with count elements. If they are all floats, they are stored in the preferred format, or in
// the next wider one that changes none of them. A preference for Mixed stands for Float64.
func (b *Builder) EndArray(start, count int, preferred Format) {
	body := b.Buf[start+wideHeaderBytes:]
	format := floatFormat(body, count, cmp.Or(preferred, Float64))
	if format != Mixed {
		b.Buf = b.Buf[:start+wideHeaderBytes]
		for i := 0; i < len(body); i += floatEntryBytes { // The output never overtakes the input.
			b.Buf = format.append(b.Buf, Float64.decode(body[i+1:]))
		}
	}
	b.end(tagArray+byte(format), start, count)
}

const floatEntryBytes = 9

// floatFormat returns the narrowest format, from the given one on, that can hold the count entries in body.
func floatFormat(body []byte, count int, format Format) Format {
	if count == 0 || len(body) != count*floatEntryBytes {
		return Mixed
	}
	for i := 0; i < len(body); i += floatEntryBytes {
		if body[i] != tagFloat {
			return Mixed
		}
		for x := Float64.decode(body[i+1:]); format != Float64 && format.Round(x) != x; {
			format = format.wider()
		}
	}
	return format
}

// end writes the header of a container. Only a short body is moved, so deep nesting does not multiply the work.
func (b *Builder) end(tag byte, start, count int) {
	entry := b.Buf[start:]
	size := len(entry) - wideHeaderBytes
	if size > math.MaxUint8 {
		entry[0] = tag | wideFlag
		binary.LittleEndian.PutUint32(entry[1:], uint32(size))
		binary.LittleEndian.PutUint32(entry[5:], uint32(count))
		return
	}
	entry[0], entry[1], entry[2] = tag, byte(size), byte(count)
	b.Buf = append(b.Buf[:start+narrowHeaderBytes], entry[wideHeaderBytes:]...)
}

// take removes the entry that begins at start and ends Buf, and returns a copy of it.
func (b *Builder) take(start int) Value {
	v := Root(append([]byte(nil), b.Buf[start:]...))
	b.Buf = b.Buf[:start]
	return v
}
