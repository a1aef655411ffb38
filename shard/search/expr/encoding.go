package expr

import (
	"encoding/binary"
	"math"
)

// matchesTag begins a value that has matches. They follow as a text, and then the value itself follows.
const matchesTag = 0xff

// Append appends the binary encoding of v: its kind, and then the bits of a number, or a length and the content.
func (v Value) Append(dst []byte) []byte {
	if matches := v.Matches(); matches != "" {
		dst = Text(matches).Append(append(dst, matchesTag))
	}
	dst = append(dst, byte(v.kind))
	switch v.kind {
	case KindNumber:
		dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(v.number))
	case KindText:
		dst = append(binary.LittleEndian.AppendUint32(dst, uint32(len(v.text))), v.text...)
	case KindList:
		dst = binary.LittleEndian.AppendUint32(dst, uint32(len(v.list.elements)))
		for _, element := range v.list.elements {
			dst = element.Append(dst)
		}
	}
	return dst
}

// AppendKey is like Append, but encodes equal values alike, so that the result can be the key of a map.
func (v Value) AppendKey(dst []byte) []byte {
	v.number = canonical(v.number)
	if v.kind != KindList {
		v.list = nil
	}
	return v.Append(dst)
}

// Decode reads a value that Append has encoded, and returns the remaining data. A text is a view of data. Decode
// refuses nested lists, which only reducers create.
func Decode(data string) (v Value, rest string, ok bool) {
	if data == "" {
		return v, "", false
	}
	kind, data := Kind(data[0]), data[1:]
	switch {
	case kind == matchesTag:
		return decodeWithMatches(data)
	case kind <= KindNull:
		return Value{kind: kind}, data, true
	case kind == KindNumber && len(data) >= 8:
		return Number(math.Float64frombits(binary.LittleEndian.Uint64([]byte(data[:8])))), data[8:], true
	case kind != KindText && kind != KindList || len(data) < 4:
		return v, "", false
	}
	length, data := int(binary.LittleEndian.Uint32([]byte(data[:4]))), data[4:]
	switch {
	case length > len(data):
		return v, "", false
	case kind == KindText:
		return Text(data[:length]), data[length:], true
	}
	return decodeList(data, length)
}

func decodeList(data string, length int) (v Value, rest string, ok bool) {
	elements := make([]Value, length)
	for i := range elements {
		if data != "" && Kind(data[0]) == KindList {
			return v, "", false
		}
		elements[i], data, ok = Decode(data)
		if !ok {
			return v, "", false
		}
	}
	return List(elements), data, true
}

func decodeWithMatches(data string) (v Value, rest string, ok bool) {
	matches, rest, _ := decodeScalar(data) // After a failure, rest is empty.
	v, rest, ok = decodeScalar(rest)
	return v.WithMatches(matches.text), rest, ok
}

func decodeScalar(data string) (v Value, rest string, ok bool) {
	if data != "" && Kind(data[0]) >= KindList {
		return v, "", false
	}
	return Decode(data)
}
