package jsonfilter

import (
	"bytes"
	"strings"
)

// jsonReader extracts members from a JSON object. It checks the syntax of the other members only as far as it must to
// skip them.
type jsonReader struct{ scanner }

// selectMembers stores the first member for each of the filter's selectors, and reports whether it has found them all.
func (r *jsonReader) selectMembers(f *Filter) bool {
	for _, v := range f.selected {
		*v = value{elements: v.elements[:0]}
	}
	for missing, separator := len(f.selected), "{"; missing > 0; separator = "," {
		if !r.punctuation(separator) || r.peek() != '"' {
			return false
		}
		name, ok := r.quoted()
		if !ok || !r.punctuation(":") {
			return false
		}
		if v := f.members[string(name)]; v != nil && v.kind == absent {
			missing--
			ok = r.member(v)
		} else {
			ok = r.skipValue()
		}
		if !ok {
			return false
		}
	}
	return true
}

// member reads a value other than an object into v.
func (r *jsonReader) member(v *value) bool {
	if !r.punctuation("[") {
		return r.element(v)
	}
	v.kind = list
	if r.skip("]") {
		return true
	}
	for {
		if v.elements = append(v.elements, value{}); !r.element(&v.elements[len(v.elements)-1]) {
			return false
		}
		if !r.punctuation(",") {
			return r.skip("]")
		}
	}
}

// element is like member, but skips the elements of a list.
func (r *jsonReader) element(v *value) (ok bool) {
	switch b := r.peek(); {
	case b == '"':
		v.kind = text
		v.text, ok = r.quoted()
		v.text = unescape(v.text)
	case b == '[':
		v.kind, ok = list, r.skipNested()
	case isLetter(b):
		v.kind, v.number, ok = r.keyword()
	default:
		v.kind = number
		v.number, ok = parseNumber(r.span(inJSONNumber))
	}
	return ok
}

func (r *jsonReader) keyword() (k kind, n float64, ok bool) {
	switch string(r.span(isLetter)) {
	case "true":
		return number, 1, true
	case "false":
		return number, 0, true
	case "null":
		return null, 0, true
	}
	return absent, 0, false
}

func (r *jsonReader) skipValue() (ok bool) {
	switch b := r.peek(); {
	case b == '"':
		_, ok = r.quoted()
	case b == '[' || b == '{':
		ok = r.skipNested()
	case isLetter(b):
		_, _, ok = r.keyword()
	default:
		ok = len(r.span(inJSONNumber)) > 0
	}
	return ok
}

// skipNested skips a list or an object by counting its brackets.
func (r *jsonReader) skipNested() bool {
	for depth := 0; len(r.rest) > 0; {
		switch r.peek() {
		case '"':
			if _, ok := r.quoted(); !ok {
				return false
			}
			continue
		case '[', '{':
			depth++
		case ']', '}':
			depth--
		}
		r.next(1)
		if depth == 0 {
			return true
		}
	}
	return false
}

// unescape returns the text of a JSON string. It copies only a string that contains a backslash.
func unescape(content []byte) []byte {
	if bytes.IndexByte(content, '\\') < 0 {
		return content
	}
	plain := make([]byte, 0, len(content))
	for i := 0; i < len(content); i++ {
		b := content[i]
		if b == '\\' {
			i++
			b = content[i]
			if control := strings.IndexByte("bfnrt", b); control >= 0 {
				b = "\b\f\n\r\t"[control]
			}
		}
		plain = append(plain, b)
	}
	return plain
}
