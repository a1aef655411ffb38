package jsondoc

import (
	"encoding/binary"
	"slices"
)

// Valid reports whether bytes from an untrusted source are a packed document that this package can use safely. It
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
		return isContainerLayout(layout) && len(b) >= narrowHeaderBytes && (tag == layout || len(b) >= wideHeaderBytes)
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
		return len(c.rest) == v.Len()*format.width() && areFinite(c.rest, format)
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

// areFinite reports whether body consists of finite numbers of the given format.
func areFinite(body []byte, format Format) bool {
	for len(body) >= format.width() && IsFinite(format.decode(body)) {
		body = body[format.width():]
	}
	return len(body) == 0
}

// isValid reports whether pg can be summarized and read. Pages.Consistent checks the claims of its references.
func (pg page) isValid(isRoot bool) bool {
	switch {
	case isRoot:
		return Root(pg).IsPaged()
	case len(pg) < 2:
		return false
	case pg[0] == tagRun:
		return pg.isValidBranch()
	case pg[0] == tagArray, pg[0] == tagObject:
		return pg.isValidLeaf()
	case pg[0] > tagArray && pg[0] <= tagArray+byte(Float64):
		return areFinite(pg[1:], formatOf(pg[0]))
	}
	return pg[0] == tagString
}

func (pg page) isValidLeaf() bool {
	rest, ok := []byte(pg[1:]), true
	for ok && len(rest) > 0 {
		if pg[0] == tagObject {
			name := rest
			if rest, ok = skipValid(rest, 1); !ok || Root(name).Kind() != String {
				return false
			}
		}
		if len(rest) >= referenceBytes && rest[0] == tagReference {
			layout := reference(rest).layout()
			rest, ok = rest[referenceBytes:], layout == tagString || isContainerLayout(layout)
		} else {
			rest, ok = skipValid(rest, 1)
		}
	}
	return ok
}

func (pg page) isValidBranch() bool {
	if len(pg)%referenceBytes != 0 || len(pg) < 2*referenceBytes || len(pg) > maxBranchReferences*referenceBytes {
		return false
	}
	first := reference(pg)
	for r := range slices.Chunk(reference(pg), referenceBytes) {
		low, high := min(r.layout(), first.layout()), max(r.layout(), first.layout())
		areCompatible := low == high || low == tagArray && high == tagArray+byte(Float64)
		if r[0] != tagRun || r.level() != first.level() || !areCompatible {
			return false
		}
	}
	return isContainerLayout(first.layout())
}

func isContainerLayout(layout byte) bool {
	return layout == tagObject || layout >= tagArray && layout <= tagArray+byte(Float64)
}
