package list

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// The RDB types of a list.
const (
	rdbElements = 1 // a plain sequence of elements
	rdbZiplist  = 10
	rdbZiplists = 14
	rdbNodes    = 18 // each node is a listpack or one large element
)

// Container types of a node in rdbNodes.
const (
	nodePlain  = 1
	nodePacked = 2
)

var rdbCodec = codec.Codec{
	Formats: []codec.Format{
		{Type: rdbElements, Version: 1, Read: codec.Collection[packer](codec.ReadMembers)},
		{Type: rdbZiplist, Version: 2, Read: codec.Collection[packer](readZiplist)},
		{Type: rdbZiplists, Version: 7, Read: codec.Collection[packer](readZiplists)},
		{Type: rdbNodes, Version: 10, Read: codec.Collection[packer](readNodes)},
	},
	TypeOf:    codec.Always(rdbNodes),
	Write:     writeRDB,
	WriteMore: writeNodes,
}

func readZiplist(d *codec.Decoder) { d.AddMembers(codec.Ziplist, d.Text()) }

func readZiplists(d *codec.Decoder) {
	for n := d.Length(); n > 0 && d.Err() == nil; n-- {
		readZiplist(d)
	}
}

func readNodes(d *codec.Decoder) {
	for n := d.Length(); n > 0 && d.Err() == nil; n-- {
		container := d.Length()
		switch text := d.Text(); {
		case container == nodePacked:
			d.AddMembers(codec.Listpack, text)
		case container == nodePlain && len(text) > 0:
			d.Add(text, nil)
		default:
			d.Fail("invalid list node of %d bytes with container type %d", len(text), container)
		}
	}
}

// packer implements codec.Packer.
type packer struct{ pack listpack.Pack }

func (p *packer) Reset()       { p.pack = listpack.Init(p.pack) }
func (p *packer) Pack() []byte { return p.pack }

func (p *packer) Add(cfg *engine.Config, element, _ []byte) bool {
	if !FitsPack(cfg, p.pack, 1, len(element)) {
		return false
	}
	p.pack = p.pack.Append(element)
	return true
}

func (p *packer) Each(f func(element, _ []byte)) {
	s := codec.NewSequence(codec.Listpack, p.pack)
	for element, ok := s.Next(); ok; element, ok = s.Next() {
		f(element, nil)
	}
}

func writeRDB(e *codec.Encoder, dst []byte, ks *keyspace.Keyspace, r data.Ref) (out []byte, more bool) {
	if l, ok := ks.Object(r).(*Long); ok {
		return codec.AppendLength(dst, uint64(l.items.Nodes())), true
	}
	return e.Text(append(dst, 1, nodePacked), ks.Arena.Val(r)), false
}

// writeNodes continues a large list. The cursor's position is the index of the next node's first element.
func writeNodes(e *codec.Encoder, dst []byte, c *codec.Cursor, end int) (out []byte, more bool) {
	l := c.Object.(*Long)
	l.items.EachNode(int(c.Pos), func(entries []byte, n int, plain bool) bool {
		dst = appendNode(e, dst, entries, n, plain)
		c.Pos += uint64(n)
		return len(dst) < end
	})
	return dst, c.Pos < uint64(l.Len())
}

// maxPackedElement is the size in bytes below which a list element is written inside a listpack.
const maxPackedElement = 1 << 29

// appendNode appends one quicklist node. Like Redis 7.0, it writes a plain node only for an element that is too large
// for any listpack.
func appendNode(e *codec.Encoder, dst, entries []byte, n int, plain bool) []byte {
	switch {
	case !plain:
		e.Pack = listpack.FromEntries(e.Pack, entries, n)
	case len(entries) < maxPackedElement:
		e.Pack = listpack.Init(e.Pack).Append(entries)
	default:
		return e.Text(append(dst, nodePlain), entries)
	}
	dst = e.Text(append(dst, nodePacked), e.Pack)
	if cap(e.Pack) > codec.MaxRetainedBuffer {
		e.Pack = nil
	}
	return dst
}
