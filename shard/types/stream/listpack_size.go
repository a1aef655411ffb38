package stream

import "github.com/troupedb/troupe/shard/data/listpack"

// Redis stores the entries of a node in a listpack, and starts a new node when that listpack grows too large. Node
// boundaries are visible through XINFO and through XTRIM with ~, so each node tracks the size that its listpack would
// have:
//
//	header: live entries, removed entries, number of fields, field names, 0
//	entry:  flags, ms and seq relative to the base, [number of fields], [names and] values, element count
//
// Removed entries remain in the listpack.

// listpackSize returns the size of the listpack that Redis would use for the node.
func (n *node) listpackSize() int {
	const header, end = 6, 1
	return header + end + listpackIntSize(uint64(n.count)) + listpackIntSize(uint64(n.removed)) + int(n.packBytes)
}

// listpackIntSize returns the encoded size of an integer. Values of 2^63 and above are stored as negative numbers.
func listpackIntSize(v uint64) int {
	e := listpack.Int(int64(v))
	return e.Size()
}

func listpackStringSize(b []byte) int {
	e := listpack.Str(b)
	return e.Size()
}

// listpackHeaderSize returns the encoded size of the field names at the start of a node.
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

// listpackEntrySize returns the encoded size of an entry. If sameFields is true, the field names are omitted.
func listpackEntrySize(sameFields bool, base, id ID, pairs [][]byte) uint32 {
	fields := uint64(len(pairs) / 2)
	elements := fields + 3
	n := listpackIntSize(0) + listpackIntSize(id.Ms-base.Ms) + listpackIntSize(id.Seq-base.Seq)
	if !sameFields {
		elements += fields + 1
		n += listpackIntSize(fields)
	}
	for i, text := range pairs {
		if i%2 == 1 || !sameFields {
			n += listpackStringSize(text)
		}
	}
	return uint32(n + listpackIntSize(elements))
}
