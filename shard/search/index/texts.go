package index

import (
	"encoding/binary"
	"sort"
)

// sortableText is the value of a sortable field that is not a number.
type sortableText struct {
	field int
	text  string
}

// packedTexts holds the sortable texts of an entry in one allocation without pointers, which saves cache misses and
// work for the garbage collector. It has a header for each text, in the order of the fields, and then the texts. A
// header consists of the field and the offset of its text, in 32 bits each.
type packedTexts string

const textHeaderBytes = 8

func packTexts(texts []sortableText) packedTexts {
	const usualBytes = 128
	packed, offset := make([]byte, 0, usualBytes), len(texts)*textHeaderBytes
	for _, t := range texts {
		packed = binary.LittleEndian.AppendUint64(packed, uint64(t.field)<<32|uint64(offset))
		offset += len(t.text)
	}
	for _, t := range texts {
		packed = append(packed, t.text...)
	}
	return packedTexts(packed)
}

func (p packedTexts) header(i int) uint64 {
	return binary.LittleEndian.Uint64([]byte(p[i*textHeaderBytes:][:textHeaderBytes]))
}

func (p packedTexts) field(i int) int  { return int(p.header(i) >> 32) }
func (p packedTexts) offset(i int) int { return int(uint32(p.header(i))) }

func (p packedTexts) find(field int) (text string, found bool) {
	if p == "" {
		return "", false
	}
	last := p.offset(0)/textHeaderBytes - 1
	switch i := sort.Search(last, func(i int) bool { return p.field(i) >= field }); {
	case p.field(i) != field:
		return "", false
	case i == last:
		return string(p[p.offset(i):]), true
	default:
		return string(p[p.offset(i):p.offset(i+1)]), true
	}
}
