package zset

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
)

// Packer builds a small sorted set from elements in any order. The zero value is ready for use, and Reset prepares it
// for reuse.
type Packer struct {
	elements []packerElement
	names    []byte
	pack     listpack.Pack
}

type packerElement struct {
	score    float64
	from, to int // range of the member in names
}

// Reset removes all elements.
func (p *Packer) Reset() { p.elements, p.names = p.elements[:0], p.names[:0] }

// Add adds an element, whose member must be new. It returns false if the set would exceed the limits of the small
// encoding.
func (p *Packer) Add(cfg *engine.Config, member []byte, score float64) bool {
	if len(p.elements) >= cfg.ZSetMaxEntries || len(member) > cfg.ZSetMaxValue || len(p.names)+len(member) > maxPacked {
		return false
	}
	from := len(p.names)
	p.names = append(p.names, member...)
	p.elements = append(p.elements, packerElement{score, from, len(p.names)})
	return true
}

// maxPacked limits the total size of the members in a Packer. It is reached only with unusually high configured limits.
const maxPacked = 64 << 20

// Each calls f with every element in insertion order.
func (p *Packer) Each(f func(member []byte, score float64)) {
	for _, e := range p.elements {
		f(p.names[e.from:e.to], e.score)
	}
}

// Pack returns the set as a listpack, which is valid until the next call.
func (p *Packer) Pack() []byte {
	slices.SortFunc(p.elements, func(a, b packerElement) int {
		if c := cmp.Compare(a.score, b.score); c != 0 {
			return c
		}
		return bytes.Compare(p.names[a.from:a.to], p.names[b.from:b.to])
	})
	p.pack = listpack.Init(p.pack)
	var text [num.MaxDoubleLen]byte
	for _, e := range p.elements {
		p.pack = p.pack.Append(p.names[e.from:e.to]).Append(appendScoreText(text[:0], e.score))
	}
	return p.pack
}
