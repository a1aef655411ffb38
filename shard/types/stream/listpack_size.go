package stream

import "github.com/troupedb/troupe/shard/data/listpack"

// Redis has the entries of a node in a listpack, and begins another node when that gets too long. What XTRIM with ~ removes,
// and XINFO tells, goes by these nodes. So each node here knows how long the listpack would be:
//
//	entries, removed entries, number of fields, their names, 0
//	flags, ms and seq beyond the base's, [number of fields], [names and] values, number of elements: for each entry
//
// Entries that are removed stay in it.

// packed is the length of the node's listpack.
func (n *node) listpackSize() int {
	const header, end = 6, 1
	return header + end + listpackIntSize(uint64(n.count)) + listpackIntSize(uint64(n.removed)) + int(n.packBytes)
}

// packedInt is the length of an integer; one beyond 2^63 is negative there.
func listpackIntSize(v uint64) int {
	e := listpack.Int(int64(v))
	return e.Size()
}

func listpackStringSize(b []byte) int {
	e := listpack.Str(b)
	return e.Size()
}

// packedHead is the length of the names that a node begins with.
func listpackHeaderSize(head []byte) uint32 {
	fields := uvarint(&head)
	n := listpackIntSize(fields) + listpackIntSize(0)
	for range fields {
		var name []byte
		name, head = cutText(head)
		n += listpackStringSize(name)
	}
	return uint32(n)
}

// packedEntry is the length of an entry, without names if those are the same as the node's.
func listpackEntrySize(same bool, base, id ID, pairs [][]byte) uint32 {
	fields := uint64(len(pairs) / 2)
	elements := fields + 3
	n := listpackIntSize(0) + listpackIntSize(id.Ms-base.Ms) + listpackIntSize(id.Seq-base.Seq)
	if !same {
		elements += fields + 1
		n += listpackIntSize(fields)
	}
	for i, text := range pairs {
		if i%2 == 1 || !same {
			n += listpackStringSize(text)
		}
	}
	return uint32(n + listpackIntSize(elements))
}
