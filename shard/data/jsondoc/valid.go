package jsondoc

import "encoding/binary"

// Valid reports whether bytes from an untrusted source are a document that the rest of this package can use safely. It
// does not check that names are distinct or that strings are UTF-8.
func Valid(document []byte) bool {
	rest, ok := skipValid(document, 0)
	return ok && len(rest) == 0 && len(document) <= MaxBytes
}

// skipValid checks the entry with which b begins, and returns what follows it. depth counts the containers around it.
func skipValid(b []byte, depth int) (rest []byte, ok bool) {
	if !hasValidHeader(b) || entrySize(b) > len(b) {
		return nil, false
	}
	size := entrySize(b)
	switch v := Root(b[:size]); {
	case v.Kind() == Float:
		ok = IsFinite(v.Float())
	case v.IsContainer():
		ok = depth < MaxDepth && hasValidChildren(v, depth+1)
	default:
		ok = true
	}
	return b[size:], ok
}

// hasValidHeader reports whether entrySize may be called for b.
func hasValidHeader(b []byte) bool {
	if len(b) == 0 {
		return false
	}
	switch tag := b[0]; {
	case tag >= tagSmallInt:
		return true
	case tag >= tagArray:
		layout := tag &^ wideFlag
		return (layout == tagObject || layout <= tagArray+byte(Float64)) &&
			len(b) >= narrowHeaderBytes && (tag == layout || len(b) >= wideHeaderBytes)
	case tag == tagString:
		return len(b) >= stringHeaderBytes
	case tag == tagInt:
		_, n := binary.Uvarint(b[1:])
		return n > 0
	default:
		return tag < tagString
	}
}

func hasValidChildren(v Value, depth int) bool {
	c := v.Children()
	if format := v.Format(); format != Mixed {
		ok := len(c.rest) == v.Len()*format.width()
		for ok && c.Next() {
			ok = IsFinite(c.Value.Float())
		}
		return ok
	}
	rest, ok := c.rest, true
	for n := v.Len(); ok && n > 0; n-- {
		if c.isObject {
			name := rest
			if rest, ok = skipValid(rest, depth); !ok || Root(name).Kind() != String {
				return false
			}
		}
		rest, ok = skipValid(rest, depth)
	}
	return ok && len(rest) == 0
}
