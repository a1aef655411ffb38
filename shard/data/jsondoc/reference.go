package jsondoc

import (
	"encoding/binary"
	"iter"
	"math"
)

// reference is an entry that stands for a page and for the pages below it. Its tag is tagReference if they hold a whole
// value, and tagRun if they hold some consecutive children of a container:
//
//	tag · layout · level · height · 4-byte size · 4-byte count · 8-byte page ID
type reference []byte

const (
	referenceBytes = 20
	idPosition     = referenceBytes - 8

	leafLevel = 1
	// maxLevel is beyond any real tree, because each branch has at least two children.
	maxLevel = 32
)

// layout returns tagString, tagObject, or tagArray plus a Format.
func (r reference) layout() byte { return r[1] }

// level returns the number of pages on the way to a leaf, including both ends.
func (r reference) level() int { return int(r[2]) }

// height returns the Value.Height of a value that consists of these pages.
func (r reference) height() int { return int(r[3]) }

// size returns the length of the string, or the sum of Value.Size over the children and their names.
func (r reference) size() uint32 { return binary.LittleEndian.Uint32(r[4:]) }

// count returns the number of children.
func (r reference) count() int { return int(binary.LittleEndian.Uint32(r[8:])) }

func (r reference) id() uint64 { return binary.LittleEndian.Uint64(r[idPosition:]) }

func (r reference) setID(id uint64) { binary.LittleEndian.PutUint64(r[idPosition:], id) }

// appendAs appends r with the given tag.
func (r reference) appendAs(dst []byte, tag byte) []byte {
	return append(append(dst, tag), r[1:referenceBytes]...)
}

func isReference(tag byte) bool { return tag == tagReference || tag == tagRun }

// referencesAmong yields the references in a sequence of entries.
func referencesAmong(entries []byte) iter.Seq[reference] {
	return func(yield func(reference) bool) {
		for rest := entries; len(rest) > 0; rest = rest[entrySize(rest):] {
			if isReference(rest[0]) && !yield(rest[:referenceBytes]) {
				return
			}
		}
	}
}

// page is one piece of a large document; see Pages. Its first byte tells what it is:
//
//	root page   the reference to the outermost value
//	branch      references to runs that have the same level
//	leaf        a container's layout · some consecutive children, as in the body of a packed container
//	string      tagString · the bytes of a long string
type page []byte

// references yields the references in pg.
func (pg page) references() iter.Seq[reference] {
	var entries []byte
	switch pg[0] {
	case tagReference, tagRun:
		entries = pg
	case tagArray, tagObject:
		entries = pg[1:]
	}
	return referencesAmong(entries)
}

// summary holds the fields of a reference that follow from its page.
type summary struct {
	layout                     byte
	level, height, size, count int
}

// summarize returns the summary of any page but the root page.
func (pg page) summarize() summary {
	switch pg[0] {
	case tagString:
		return summary{layout: tagString, level: leafLevel, size: len(pg) - 1}
	case tagRun:
		return pg.summarizeBranch()
	case tagArray, tagObject:
		return pg.summarizeLeaf()
	}
	size := len(pg) - 1
	return summary{layout: pg[0], level: leafLevel, height: 1, size: size, count: size / formatOf(pg[0]).width()}
}

func (pg page) summarizeLeaf() summary {
	s := summary{layout: pg[0], level: leafLevel}
	for entries := (Cursor{rest: pg[1:]}); entries.Next(); s.count++ {
		s.size, s.height = s.size+entries.Value.Size(), max(s.height, 1+entries.Value.Height())
	}
	if s.layout == tagObject {
		s.count /= 2
	}
	return s
}

func (pg page) summarizeBranch() summary {
	first := reference(pg)
	s := summary{layout: first.layout(), level: first.level() + 1}
	for r := range pg.references() {
		s.size, s.count, s.height = s.size+int(r.size()), s.count+r.count(), max(s.height, r.height())
		if r.layout() != s.layout { // Only some leaves of this array consist of floats.
			s.layout = tagArray
		}
	}
	return s
}

// reference returns the reference to the page with the given ID. The size saturates far above MaxBytes.
func (s summary) reference(id uint64) reference {
	r := append(make(reference, 0, referenceBytes), tagRun, s.layout, byte(s.level), byte(s.height))
	r = binary.LittleEndian.AppendUint32(r, uint32(min(s.size, math.MaxInt32)))
	r = binary.LittleEndian.AppendUint32(r, uint32(s.count))
	return binary.LittleEndian.AppendUint64(r, id)
}
