package rdb

import (
	"github.com/troupedb/troupe/shard/data/intset"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/keyspace"
)

// decoder reads values.
type decoder struct {
	source
	valueBuilder
	name   []byte // name of the current element
	valkey bool   // the input is from Valkey, which numbers its newer types differently
}

// kinds maps each RDB collection type to its keyspace kind and, where it has one, its compact encoding.
var kinds = map[byte]struct {
	kind keyspace.Kind
	form byte
}{
	typeList: {kind: keyspace.List}, typeSet: {kind: keyspace.Set}, typeHash: {kind: keyspace.Hash},
	typeOldSortedSet: {kind: keyspace.SortedSet}, typeSortedSet: {kind: keyspace.SortedSet},

	typeHashZipmap: {keyspace.Hash, formZipmap}, typeHashZiplist: {keyspace.Hash, formZiplist},
	typeHashListpack: {keyspace.Hash, formListpack},
	typeListZiplist:  {keyspace.List, formZiplist}, typeListZiplists: {keyspace.List, formZiplist},
	typeListNodes:   {keyspace.List, formListpack},
	typeZSetZiplist: {keyspace.SortedSet, formZiplist}, typeZSetListpack: {keyspace.SortedSet, formListpack},
	typeSetIntset: {kind: keyspace.Set}, typeSetListpack: {keyspace.Set, formListpack},
}

// value reads a value of the given type. empty reports whether it is a collection with no elements.
func (d *decoder) value(rdbType byte) (empty bool) {
	if rdbType == typeString {
		if text := d.text(); d.charge(len(text), len(text)) {
			d.str(text)
		}
		return false
	}
	if rdbType == typeStream || rdbType == typeStream2 || rdbType == typeStream3 ||
		!d.valkey && (rdbType == typeStream4 || rdbType == typeStream5) {
		d.stream(rdbType)
		return false
	}
	info, exists := kinds[rdbType]
	withExpiry := rdbType == typeOldHashTTL || !d.valkey && rdbType >= typeOldHashPackTTL && rdbType <= typeHashPackTTL
	if withExpiry {
		info.kind = keyspace.Hash
	} else if !exists {
		d.failUnsupported(rdbType)
		return false
	}
	d.begin(info.kind)
	switch rdbType {
	case typeList, typeSet, typeHash, typeOldSortedSet, typeSortedSet:
		d.elements(rdbType)
	case typeListZiplists, typeListNodes:
		d.nodes(rdbType, info.form)
	case typeOldHashTTL, typeOldHashPackTTL, typeHashTTL, typeHashPackTTL:
		d.hashWithExpiry(rdbType)
	case typeSetIntset:
		d.integers()
	default:
		d.sequence(newSequence(info.form, d.text()))
	}
	if d.err != nil || d.n == 0 {
		return d.err == nil
	}
	d.check(d.end())
	return false
}

// check fails the read if err is not nil.
func (d *decoder) check(err error) {
	if err != nil {
		d.fail("%w", err)
	}
}

// failUnsupported fails the read with an error that names the unsupported value type.
func (d *decoder) failUnsupported(rdbType byte) {
	switch {
	case rdbType == typeOldModule || rdbType == typeModule:
		d.fail("a value of the module %s, which %w", moduleName(d.length()), ErrUnsupported)
	case !d.valkey && rdbType == typeArray:
		d.fail("an array, which %w", ErrUnsupported)
	default:
		d.fail("unknown value type %d", rdbType)
	}
}

// addElement charges an element to the budget and adds it to the collection.
func (d *decoder) addElement(name, val []byte) {
	size := len(name) + len(val) + packedOverhead
	stored := size
	if d.large && d.kind != keyspace.List {
		stored += tableOverhead
	}
	if d.charge(size, stored) {
		d.check(d.add(name, val))
	}
}

// elements reads a collection that is written element by element.
func (d *decoder) elements(rdbType byte) {
	for n := d.length(); n > 0 && d.err == nil; n-- {
		d.name = append(d.name[:0], d.text()...)
		var val []byte
		switch rdbType {
		case typeHash:
			val = d.text()
		case typeSortedSet:
			val = d.bytes(8)
		case typeOldSortedSet:
			val = d.oldScore()
		}
		d.addElement(d.name, val)
	}
}

// hashWithExpiry reads a hash in an encoding that stores an expiry with each field. Field expiry is not supported.
// However, Redis keeps this encoding after the last expiry is removed, so the hash is rejected only if a field actually
// has an expiry.
func (d *decoder) hashWithExpiry(rdbType byte) {
	add := func(value []byte, expires bool) {
		if expires {
			d.fail("a hash whose fields expire, which %w", ErrUnsupported)
		} else if d.err == nil {
			d.addElement(d.name, value)
		}
	}
	if rdbType == typeHashTTL || rdbType == typeHashPackTTL {
		d.uint64() // This is the earliest expiry, which may be out of date.
	}
	var value []byte
	if rdbType == typeOldHashTTL || rdbType == typeHashTTL {
		for n := d.length(); n > 0 && d.err == nil; n-- {
			// Redis writes the expiry first, with 0 for none. Valkey writes it last, with -1 for none.
			expires := !d.valkey && d.length() != 0
			d.name = append(d.name[:0], d.text()...)
			value = append(value[:0], d.text()...)
			add(value, expires || d.valkey && int64(d.uint64()) != -1)
		}
		return
	}
	s := newSequence(formListpack, d.text())
	for name, ok := s.next(); ok && d.err == nil; name, ok = s.next() {
		d.name = append(d.name[:0], name...)
		value, _ = s.next()
		expiry, complete := s.next()
		if s.malformed = !complete; complete {
			add(value, string(expiry) != "0")
		}
	}
	if !s.complete() {
		d.fail("corrupt compact encoding of a %v", d.kind)
	}
}

// Length bytes that stand for non-finite scores in the old text format.
const (
	oldNaN         = 253
	oldInfinity    = 254
	oldNegInfinity = 255
)

// oldScore reads a score in the old text format.
func (d *decoder) oldScore() []byte {
	text := []byte("nan")
	switch n := d.byte(); n {
	case oldNaN:
	case oldInfinity:
		text = []byte("inf")
	case oldNegInfinity:
		text = []byte("-inf")
	default:
		text = d.raw(int(n))
	}
	val, err := d.parseScore(text)
	d.check(err)
	return val
}

// nodes reads a list that is stored as a sequence of nodes.
func (d *decoder) nodes(rdbType, form byte) {
	for n := d.length(); n > 0 && d.err == nil; n-- {
		container := uint64(nodePacked)
		if rdbType == typeListNodes {
			container = d.length()
		}
		switch text := d.text(); {
		case d.err != nil:
		case container == nodePacked:
			d.sequence(newSequence(form, text))
		case container == nodePlain && len(text) > 0:
			d.addElement(text, nil)
		default:
			d.fail("invalid list node of %d bytes with container type %d", len(text), container)
		}
	}
}

// sequence adds the elements of a compactly encoded collection.
func (d *decoder) sequence(s *sequence) {
	for name, ok := s.next(); ok && d.err == nil; name, ok = s.next() {
		var val []byte
		if d.kind == keyspace.Hash || d.kind == keyspace.SortedSet {
			if val, ok = s.next(); !ok {
				s.malformed = true
				break
			}
		}
		if d.kind == keyspace.SortedSet {
			var err error
			if val, err = d.parseScore(val); err != nil {
				d.check(err)
				return
			}
		}
		d.addElement(name, val)
	}
	if d.err == nil && !s.complete() {
		d.fail("corrupt compact encoding of a %v", d.kind)
	}
}

// integers reads an intset.
func (d *decoder) integers() {
	text := d.text()
	if d.err != nil {
		return
	}
	if !intset.Valid(text) {
		d.fail("corrupt intset")
		return
	}
	var digits [num.MaxIntLen]byte
	intset.Set(text).All(func(v int64) bool {
		d.addElement(num.AppendInt(digits[:0], v), nil)
		return d.err == nil
	})
}
