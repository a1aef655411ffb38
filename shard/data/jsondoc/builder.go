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
type Builder struct {
	Buf []byte
	// pages is set while an Editor changes a paged document. References are then copied as they are, and large
	// containers become drafts. Otherwise, the result is packed.
	pages *Pages
	// plan is set while the only target of an edit is paged. Concat, WithElements, WithoutElement and WithMember may
	// then plan an edit in place, so a Change must pass only its target to them, and must append nothing else.
	plan *plan
}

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

// Concat appends a copy of the string v that ends with suffix.
func (b *Builder) Concat(v Value, suffix []byte) {
	if b.plan != nil && b.plan.extend(v, suffix) {
		b.planned(v)
		return
	}
	b.concat(v.Text(), suffix)
}

func (b *Builder) concat(first, second []byte) {
	b.stringHeader(len(first) + len(second))
	b.Buf = append(append(b.Buf, first...), second...)
}

// WithElements appends a copy of array that has count more elements, which are in entries, before the given index.
func (b *Builder) WithElements(array Value, index int, entries []byte, count int) {
	if b.plan != nil && b.plan.insert(array, index, entries, count) {
		b.planned(array)
		return
	}
	start := b.Begin()
	b.Children(array, 0, index)
	b.Buf = append(b.Buf, entries...)
	b.Children(array, index, array.Len())
	b.EndArray(start, array.Len()+count, array.Format())
}

// WithoutElement appends a copy of array that lacks the element at the given index.
func (b *Builder) WithoutElement(array Value, index int) {
	if b.plan != nil && b.plan.remove(array, index) {
		b.planned(array)
		return
	}
	start := b.Begin()
	b.Children(array, 0, index)
	b.Children(array, index+1, array.Len())
	b.EndArray(start, array.Len()-1, array.Format())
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
	case v.IsPaged() && b.pages == nil:
		b.pack(v)
	default:
		b.Buf = append(b.Buf, v.data...)
	}
}

// pack appends the content of a paged value.
func (b *Builder) pack(v Value) {
	if v.Kind() == String {
		b.String(v.Text())
		return
	}
	start := b.Begin()
	b.copyChildren(v.Children(), 0, v.Len())
	b.endLike(v, start, v.Len())
}

// Children appends copies of a container's children with the indexes [from, to), including the names of members.
func (b *Builder) Children(container Value, from, to int) {
	if container.IsPaged() && b.pages != nil {
		b.shareChildren(container.wholeRun(), from, to)
	} else {
		b.copyChildren(container.Children(), from, to)
	}
}

// shareChildren is like Children for those in r. It refers to the pages that are entirely within the range.
func (b *Builder) shareChildren(r run, from, to int) {
	switch from, to := max(from, r.first), min(to, r.end()); {
	case from >= to:
	case to-from == r.count():
		b.Buf = r.appendAs(b.Buf, tagRun)
	case r.level() == leafLevel:
		b.copyChildren(r.children(), from-r.first, to-r.first)
	default:
		for part := range r.parts() {
			b.shareChildren(part, from, to)
		}
	}
}

func (b *Builder) copyChildren(c Cursor, from, to int) {
	c.Skip(from)
	if rest := c.rest; c.tree == nil && c.Value.format == Mixed {
		c.Skip(to - from)
		b.Buf = append(b.Buf, rest[:len(rest)-len(c.rest)]...)
		return
	}
	for range to - from {
		c.Next()
		if c.isObject {
			b.String(c.Name)
		}
		b.Value(c.Value)
	}
}

// Begin begins a container, and returns the position to pass to EndArray or EndObject.
func (b *Builder) Begin() (start int) {
	b.Buf = append(b.Buf, make([]byte, wideHeaderBytes)...)
	return len(b.Buf) - wideHeaderBytes
}

// EndObject ends an object with count members, whose names must be distinct.
func (b *Builder) EndObject(start, count int) {
	if b.needsPages(start) {
		b.endPaged(tagObject, start)
	} else {
		b.end(tagObject, start, count)
	}
}

// EndArray ends an array with count elements. If they are all floats, they are stored in the preferred format, or in
// the next wider one that changes none of them. A preference for Mixed stands for Float64.
func (b *Builder) EndArray(start, count int, preferred Format) {
	if b.needsPages(start) {
		b.endPaged(tagArray+byte(preferred), start)
		return
	}
	body := b.Buf[start+wideHeaderBytes:]
	format := floatFormat(body, preferred)
	if format != Mixed {
		b.Buf = appendWithoutTags(b.Buf[:start+wideHeaderBytes], body, format) // The output never overtakes the input.
	}
	b.end(tagArray+byte(format), start, count)
}

// endLike ends a container that has the kind and the preferred format of original.
func (b *Builder) endLike(original Value, start, count int) {
	if original.Kind() == Object {
		b.EndObject(start, count)
	} else {
		b.EndArray(start, count, original.Format())
	}
}

func (b *Builder) needsPages(start int) bool {
	return b.pages != nil && b.pages.needsPages(b.Buf[start+wideHeaderBytes:])
}

// endPaged moves the body of a container to drafts, and leaves a reference in its place.
func (b *Builder) endPaged(layout byte, start int) {
	b.Buf = b.pages.draftContainer(layout, b.Buf[start+wideHeaderBytes:]).appendAs(b.Buf[:start], tagReference)
}

// Written returns the number of bytes in Buf and in drafts.
func (b *Builder) Written() int {
	if b.pages == nil {
		return len(b.Buf)
	}
	return len(b.Buf) + b.pages.draftBytes
}

const floatEntryBytes = 9

// appendWithoutTags appends entries that are all floats of the given format, as the body of an array with that format.
func appendWithoutTags(dst, entries []byte, format Format) []byte {
	for i := 0; i < len(entries); i += floatEntryBytes {
		dst = format.append(dst, Float64.decode(entries[i+1:]))
	}
	return dst
}

// withTags returns the body of a container as entries. It returns body itself if the format is Mixed.
func withTags(body []byte, format Format) []byte {
	if format == Mixed {
		return body
	}
	b := Builder{Buf: make([]byte, 0, len(body)/format.width()*floatEntryBytes)}
	for i := 0; i < len(body); i += format.width() {
		b.Float(format.decode(body[i:]))
	}
	return b.Buf
}

// floatFormat returns the format for an array that has the entries in body; see EndArray.
func floatFormat(body []byte, preferred Format) Format {
	if len(body) == 0 {
		return Mixed
	}
	format := cmp.Or(preferred, Float64)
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
	v := Value{data: append([]byte(nil), b.Buf[start:]...), pages: b.pages}
	b.Buf = b.Buf[:start]
	return v
}
