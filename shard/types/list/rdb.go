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
	l, isLong := ks.Object(r).(*Long)
	if !isLong {
		p := listpack.Pack(ks.Arena.Val(r))
		if listpack.Portable(p.Entries()) {
			return e.Text(append(dst, 1, nodePacked), p), false
		}
		return appendSeparately(e, codec.AppendLength(dst, uint64(p.Len())), p.Entries()), false
	}
	nodes := 0
	l.items.EachNode(0, func(entries []byte, n int, plain bool) bool {
		if plain || listpack.Portable(entries) {
			n = 1
		}
		nodes += n
		return true
	})
	return codec.AppendLength(dst, uint64(nodes)), true
}

// writeNodes continues a large list. The cursor's position is the index of the next node's first element.
func writeNodes(e *codec.Encoder, dst []byte, c *codec.Cursor, end int) (out []byte, more bool) {
	l := c.Object.(*Long)
	l.items.EachNode(int(c.Pos), func(entries []byte, n int, plain bool) bool {
		switch {
		case plain:
			dst = appendElement(e, dst, entries)
		case listpack.Portable(entries):
			e.Pack = listpack.FromEntries(e.Pack, entries, n)
			dst = appendPack(e, dst)
		default:
			dst = appendSeparately(e, dst, entries)
		}
		c.Pos += uint64(n)
		return len(dst) < end
	})
	return dst, c.Pos < uint64(l.Len())
}

// appendSeparately appends a node for each of the encoded entries. It is used if they cannot share a listpack, because
// one of them is not portable.
func appendSeparately(e *codec.Encoder, dst, entries []byte) []byte {
	for ; len(entries) > 0; entries = entries[listpack.SizeAt(entries):] {
		dst = appendElement(e, dst, listpack.ValueAt(entries).Append(nil))
	}
	return dst
}

// maxPackedElement is the size in bytes below which a list element is written inside a listpack.
const maxPackedElement = 1 << 29

// appendElement appends a node with one element. Like Redis 7.0, it avoids a plain node if a listpack will do.
func appendElement(e *codec.Encoder, dst, element []byte) []byte {
	if len(element) >= maxPackedElement || !listpack.PortableLen(len(element)) {
		return e.Text(append(dst, nodePlain), element)
	}
	e.Pack = listpack.Init(e.Pack).Append(element)
	return appendPack(e, dst)
}

// appendPack appends e.Pack as a node.
func appendPack(e *codec.Encoder, dst []byte) []byte {
	dst = e.Text(append(dst, nodePacked), e.Pack)
	if cap(e.Pack) > codec.MaxRetainedBuffer {
		e.Pack = nil
	}
	return dst
}
