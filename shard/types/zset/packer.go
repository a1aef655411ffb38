package zset

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/engine"
)

// Packer makes a small sorted set of elements that come in any order. Its zero value is ready for use, and it is
// reused after Reset.
type Packer struct {
	elements []packerElement
	names    []byte
	pack     listpack.Pack
}

type packerElement struct {
	score    float64
	from, to int // of the member, in names
}

// Reset forgets all elements.
func (p *Packer) Reset() { p.elements, p.names = p.elements[:0], p.names[:0] }

// Add adds an element, whose member must be new; false: with it the set would not be small.
func (p *Packer) Add(cfg *engine.Config, member []byte, score float64) bool {
	if len(p.elements) >= cfg.ZSetMaxEntries || len(member) > cfg.ZSetMaxValue || len(p.names)+len(member) > maxPacked {
		return false
	}
	from := len(p.names)
	p.names = append(p.names, member...)
	p.elements = append(p.elements, packerElement{score, from, len(p.names)})
	return true
}

// maxPacked is more bytes than members of a small set have together, but for strange limits.
const maxPacked = 64 << 20

// Each calls f with all elements, in the order in which they came.
func (p *Packer) Each(f func(member []byte, score float64)) {
	for _, e := range p.elements {
		f(p.names[e.from:e.to], e.score)
	}
}

// Pack returns the set as it is kept, valid until the next call.
func (p *Packer) Pack() []byte {
	slices.SortFunc(p.elements, func(a, b packerElement) int {
		if c := cmp.Compare(a.score, b.score); c != 0 {
			return c
		}
		return bytes.Compare(p.names[a.from:a.to], p.names[b.from:b.to])
	})
	p.pack = listpack.Init(p.pack)
	var text [maxScoreText]byte
	for _, e := range p.elements {
		p.pack = p.pack.Append(p.names[e.from:e.to]).Append(appendScore(text[:0], e.score))
	}
	return p.pack
}
