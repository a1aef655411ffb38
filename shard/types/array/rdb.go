package array

import (
	"encoding/binary"
	"math"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// rdbArray is the RDB type of an array. The format was determined from the DUMP payloads of Redis 8.8. All numbers are
// in the length encoding:
//
//	count · 0 · elements                       if the insert index is 0
//	count · 1 · insert index - 1 · elements    otherwise
//
// An element consists of its index, its form and its value.
const rdbArray = 28

// The forms of an element.
const (
	formString = iota
	formInt    // 8 bytes, little-endian
	formDouble // 8 bytes, little-endian
	formShort  // a string of up to maxShort bytes
)

const (
	maxShort = 7
	// intBits is the width of the integers for which Redis uses formInt.
	intBits = 62
)

var rdbCodec = codec.Codec{
	Formats:   []codec.Format{{Type: rdbArray, Version: 14, Read: readRDB}},
	TypeOf:    codec.Always(rdbArray),
	Write:     writeRDB,
	WriteMore: writeElements,
}

// The estimated memory of an element in addition to its value, which depends on its distance from the previous one.
const (
	denseOverhead    = 3
	leafOverhead     = 64
	isolatedOverhead = 224
)

func overhead(gap uint64) int {
	switch {
	case gap >= 4096:
		return isolatedOverhead
	case gap >= 64:
		return leafOverhead
	}
	return denseOverhead + int(gap)
}

// readRDB reads an array. As in Redis, the elements may be in any order, and the last value for an index counts.
func readRDB(d *codec.Decoder) {
	count, next := d.Length(), readInsertIndex(d)
	if count == 0 {
		d.Fail("empty array")
	}
	d.Open()
	var name [indexBytes]byte
	d.Put(nil, binary.BigEndian.AppendUint64(name[:0], next))
	number, previous := make([]byte, 0, numberBytes), uint64(0)
	for ; count > 0 && d.Err() == nil; count-- {
		index, val := d.Length(), readValue(d, number)
		if index > maxIndex {
			d.Fail("invalid array index %d", index)
		}
		if d.Charge(indexBytes+len(val), overhead(index-previous)+len(val)) {
			d.Put(binary.BigEndian.AppendUint64(name[:0], index), val)
		}
		previous = index
	}
}

func readInsertIndex(d *codec.Decoder) uint64 {
	switch present := d.Length(); present {
	case 0:
	case 1:
		if last := d.Length(); last <= maxIndex {
			return last + 1
		}
		d.Fail("invalid insert index of an array")
	default:
		d.Fail("invalid array header %d", present)
	}
	return 0
}

// readValue reads the form and the value of an element. A number is formatted into the empty buffer.
func readValue(d *codec.Decoder, buffer []byte) []byte {
	switch form := d.Length(); form {
	case formInt:
		return num.AppendInt(buffer, int64(d.Uint64()))
	case formDouble:
		return appendDouble(buffer, math.Float64frombits(d.Uint64()&^doubleTagBits))
	case formString, formShort:
		val := d.Text()
		if form == formShort && len(val) > maxShort {
			d.Fail("a short array element has %d bytes", len(val))
		}
		return val
	default:
		d.Fail("unknown form %d of an array element", form)
		return nil
	}
}

func writeRDB(_ *codec.Encoder, dst []byte, ks *keyspace.Keyspace, r data.Ref) (out []byte, more bool) {
	a := ks.Object(r).(*Array)
	if dst = codec.AppendLength(dst, uint64(a.elements.Count())); a.next == 0 {
		return append(dst, 0), true
	}
	return codec.AppendLength(append(dst, 1), a.next-1), true
}

// writeElements continues an array. The cursor's position is the number of elements that have been written.
func writeElements(e *codec.Encoder, dst []byte, c *codec.Cursor, end int) (out []byte, more bool) {
	elements := &c.Object.(*Array).elements
	elements.Each(elements.Nth(int(c.Pos)), maxIndex, func(index uint64, val []byte) bool {
		dst = appendValue(e, codec.AppendLength(dst, index), val)
		c.Pos++
		return len(dst) < end
	})
	return dst, c.Pos < uint64(elements.Count())
}

// appendValue appends the form and the value of an element. It never uses formDouble, so that the text that Redis
// reads does not depend on how Redis formats doubles.
func appendValue(e *codec.Encoder, dst, val []byte) []byte {
	if n, ok := num.ParseInt(val); ok && -1<<(intBits-1) <= n && n < 1<<(intBits-1) {
		return binary.LittleEndian.AppendUint64(append(dst, formInt), uint64(n))
	}
	if len(val) <= maxShort {
		return e.Text(append(dst, formShort), val)
	}
	return e.Text(append(dst, formString), val)
}
