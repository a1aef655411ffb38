package sparse

import "encoding/binary"

// MaxBlock is the largest number of elements in a Block.
const MaxBlock = fanout

// Block is the part of a range of elements that lies in one leaf. It may be empty.
type Block struct {
	leaf      *leaf
	base      uint64 // the index of position 0
	positions mask   // consecutive among the occupied positions
	reverse   bool
}

// Each calls f for the block's elements in the order of the range. It stops and returns false if f returns false.
func (b Block) Each(f func(index uint64, val []byte) bool) bool {
	values, ok := b.Values()
	if !ok || b.reverse {
		for todo := b.positions; todo != 0; {
			if pos := todo.pop(b.reverse); !f(b.base+uint64(pos), b.leaf.get(pos)) {
				return false
			}
		}
		return true
	}
	for todo := b.positions; todo != 0; todo &= todo - 1 {
		if val := values.Next(); !f(b.base+uint64(todo.first()), val[:len(val):len(val)]) {
			return false
		}
	}
	return true
}

// Values returns the block's values in ascending order of their indexes, for loops that cannot afford a call for each.
// ok is false if the leaf has a long value.
func (b Block) Values() (v Values, ok bool) {
	l := b.leaf
	if l.long != nil {
		return v, false
	}
	rank := l.occupied.rank(b.positions.first())
	return Values{
		ends:  l.buf[rank*offsetBytes:][:b.positions.len()*offsetBytes],
		bytes: l.buf[l.occupied.len()*offsetBytes:],
		start: l.start(rank),
	}, true
}

// Values iterates over values that are adjacent in memory.
type Values struct {
	ends, bytes []byte // see leaf.buf
	start       int    // the offset of the next value
	read        int    // the number of bytes of ends that have been read
}

// Len returns the total number of values.
func (v *Values) Len() int { return len(v.ends) / offsetBytes }

// Next returns the next value. Its capacity extends over the following values, so the caller may load a whole word at
// once, but must not append to it.
func (v *Values) Next() []byte {
	start := v.start
	v.start = int(binary.LittleEndian.Uint16(v.ends[v.read : v.read+offsetBytes]))
	v.read += offsetBytes
	return v.bytes[start:v.start]
}
