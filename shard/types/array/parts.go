package array

import (
	"encoding/binary"
)

// For snapshots and the change log, an array is a sequence of named parts; see keyspace.OrderedObject. Indexes are
// big-endian, so that the names sort in the order of the indexes.
//
//	Name     Value
//	(empty)  the insert index
//	index    the element

// indexBytes is the size of an encoded index.
const indexBytes = 8

// encode returns an encoded index, which is valid until the next call.
func (a *Array) encode(index uint64) []byte {
	return binary.BigEndian.AppendUint64(a.scratch[:0], index)
}

// decodeIndex returns the index that a part's name encodes. ok is false if the part is not an element.
func decodeIndex(name []byte) (index uint64, ok bool) {
	if len(name) != indexBytes {
		return 0, false
	}
	index = binary.BigEndian.Uint64(name)
	return index, index <= maxIndex
}

// Part implements keyspace.OrderedObject.
func (a *Array) Part(name []byte) (val []byte, ok bool) {
	if index, ok := decodeIndex(name); ok {
		return a.elements.Get(index)
	}
	return a.encode(a.next), len(name) == 0
}

// Parts implements keyspace.OrderedObject. from is the encoded index at which to resume, or empty to start with the
// insert index.
func (a *Array) Parts(from []byte, f func(name, val []byte) bool) {
	first, _ := decodeIndex(from)
	if len(from) > 0 || f(nil, a.encode(a.next)) {
		a.elements.Each(first, maxIndex, func(index uint64, val []byte) bool { return f(a.encode(index), val) })
	}
}

// Put implements keyspace.NamedObject.
func (a *Array) Put(name, val []byte) bool {
	switch index, isElement := decodeIndex(name); {
	case isElement:
		a.set(index, val)
	case len(name) == 0 && len(val) == indexBytes:
		a.setNext(binary.BigEndian.Uint64(val))
	default:
		return false
	}
	return true
}

// Drop implements keyspace.NamedObject.
func (a *Array) Drop(name []byte) {
	if index, ok := decodeIndex(name); ok {
		a.delete(index, index)
	}
}
