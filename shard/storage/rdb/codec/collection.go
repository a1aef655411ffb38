package codec

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/zeebo/xxh3"
)

// firstDuplicateCheck is the number of elements at which a collection is first checked for duplicates.
const firstDuplicateCheck = 1 << 16

var errDuplicate = errors.New("duplicate element in a collection")

// Packer builds a small collection. Names and values are those of Decoder.Put.
type Packer interface {
	// Reset removes all elements.
	Reset()
	// Add adds an element. It returns false if the collection would exceed the limits of the compact encoding.
	Add(cfg *engine.Config, name, val []byte) bool
	// Each calls f with every element that has been added.
	Each(f func(name, val []byte))
	// Pack returns the collection as it is stored in a record. The result is valid until the next call.
	Pack() []byte
}

// collection is the state of a collection that is being read.
type collection struct {
	packers   [keyspace.MaxKinds]Packer // kept for reuse
	large     bool
	expiring  bool     // every value ends with an expiry; see AddExpiring
	value     []byte   // buffer for such a value
	n         int      // number of elements
	names     []uint64 // hashes of the element names
	nextCheck int      // len(names) at which to check for duplicates next
}

// Collection returns a Format.Read for a collection whose elements read passes to Decoder.Add. The collection is built
// by a P until it exceeds the configured limits, and as a large value from then on.
func Collection[P any, Pointer interface {
	*P
	Packer
}](read func(d *Decoder)) func(*Decoder) {
	return func(d *Decoder) {
		if _, ok := d.packers[d.kind].(Pointer); !ok {
			d.packers[d.kind] = Pointer(new(P))
		}
		d.packers[d.kind].Reset()
		d.large, d.n, d.names, d.nextCheck = false, 0, d.names[:0], firstDuplicateCheck
		read(d)
		if d.empty = d.err == nil && d.n == 0; d.err == nil && !d.empty {
			d.finish()
		}
	}
}

// Add charges an element to the budget and adds it to the current Collection. It does nothing after an error.
func (d *Decoder) Add(name, val []byte) {
	size := len(name) + len(val) + PackedOverhead
	stored := size
	if d.large && d.kind != keyspace.List {
		stored += TableOverhead
	}
	if !d.Charge(size, stored) {
		return
	}
	d.n++
	if d.kind != keyspace.List && d.checksDuplicates() {
		if d.names = append(d.names, xxh3.Hash(name)); len(d.names) >= d.nextCheck && d.hasDuplicate() {
			d.Fail("%w", errDuplicate)
			return
		}
	}
	if !d.large {
		packer := d.packers[d.kind]
		if packer.Add(d.Config, name, val) {
			return
		}
		d.large = true
		d.Open()
		packer.Each(d.Put)
	}
	d.Put(name, val)
}

// expiryBytes is the size of the expiry at the end of a value; see AddExpiring.
const expiryBytes = 8

// AddExpiring is like Add for a hash whose fields can expire, and must then be used for all of its fields. expiry is in
// Unix milliseconds, or 0 for none. The Packer receives it at the end of the value; see CutExpiry.
func (d *Decoder) AddExpiring(name, value []byte, expiry int64) {
	d.expiring = true
	if expiry < 0 {
		d.Fail("invalid expiry of a hash field")
	}
	d.value = AppendExpiry(append(d.value[:0], value...), expiry)
	d.Add(name, d.value)
}

// AppendExpiry appends an expiry to a value, as AddExpiring does for a Packer.
func AppendExpiry(value []byte, expiry int64) []byte {
	return binary.LittleEndian.AppendUint64(value, uint64(expiry))
}

// CutExpiry reverses AppendExpiry.
func CutExpiry(val []byte) (value []byte, expiry int64) {
	end := len(val) - expiryBytes
	return val[:end], int64(binary.LittleEndian.Uint64(val[end:]))
}

// checksDuplicates reports whether the Decoder looks for duplicates itself. Otherwise keyspace.Import detects them by
// counting the elements, which is impossible if fields may expire between two batches.
func (d *Decoder) checksDuplicates() bool { return d.Strict || !d.large || d.expiring }

// hasDuplicate reports whether any element occurs twice. It is also called periodically while a collection is read, so
// that input with endlessly repeated elements is rejected before it uses much memory.
func (c *collection) hasDuplicate() bool {
	slices.Sort(c.names)
	c.nextCheck = max(firstDuplicateCheck, 4*len(c.names))
	for i := 1; i < len(c.names); i++ {
		if c.names[i] == c.names[i-1] {
			return true
		}
	}
	return false
}

// finish ends a collection, which must not be empty.
func (d *Decoder) finish() {
	switch {
	case d.checksDuplicates() && d.hasDuplicate():
		d.Fail("%w", errDuplicate)
	case !d.large:
		d.Ops = d.AppendPacked(d.Ops, d.kind, d.packers[d.kind].Pack())
	case d.kind != keyspace.List && !d.expiring:
		d.Ops = keyspace.AppendCount(d.Ops, d.n)
	}
}

// ReadMembers reads a number of elements followed by that many strings, and adds the strings to the Collection.
func ReadMembers(d *Decoder) {
	for n := d.Length(); n > 0 && d.err == nil; n-- {
		d.Add(d.Text(), nil)
	}
}

// AddMembers adds the strings of an encoded sequence to the Collection.
func (d *Decoder) AddMembers(form byte, encoded []byte) {
	d.Tuples(form, encoded, func(member []byte, _ *Sequence) { d.Add(member, nil) })
}
