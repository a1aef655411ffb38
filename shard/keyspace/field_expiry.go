package keyspace

import (
	"bytes"
	"encoding/binary"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/listpack"
)

// The fields of a hash can expire individually. A small hash stores their expiries in its listpack (see TripleWidth),
// and a Dict in its records. The following invariants hold:
//
//  1. A record has expiringTag if and only if its hash has a field with an expiry. Exactly those records are in their
//     database's field index. Both are derived from the value, so operations carry neither.
//  2. A hash whose fields have all expired counts as an expired key, and lookups remove it.
//  3. Lookups never remove only some of the fields, so a value stays unchanged while it is read in pieces. Only
//     ExpireSome, ExpireFields and ExpireField do so. Until then, the hash commands hide the expired fields.

// expiringTag is the bit of a record's tag that marks a hash with expiring fields.
const expiringTag = 4 << kindBits

// TripleWidth is the number of listpack elements per field in a small hash whose fields can expire: the field, its
// value, and its expiry in Unix milliseconds or 0. The triples are sorted by expiry, and those without one come last.
// In the record, one extra byte follows the listpack, which distinguishes it from a listpack of pairs.
const TripleWidth = 3

// MarkTriples returns the content of a record for a listpack of triples. It appends one byte to pack.
func MarkTriples(pack listpack.Pack) []byte { return append(pack, 0) }

// HashPack returns the listpack in the content of a small hash, and reports whether it consists of triples.
func HashPack(content []byte) (pack listpack.Pack, triples bool) {
	if len(content) > listpack.Start && int(binary.LittleEndian.Uint32(content)) == len(content)-1 {
		return content[:len(content)-1], true
	}
	return content, false
}

// TripleExpiry returns the expiry of the triple at offset off.
func TripleExpiry(pack listpack.Pack, off int) int64 { return pack.Get(pack.Next(pack.Next(off))).Int }

// NextTriple returns the offset of the triple after the one at off, or listpack.None.
func NextTriple(pack listpack.Pack, off int) int { return pack.Next(pack.Next(pack.Next(off))) }

// ExpiredTriples returns the number of triples that expire by cutoff. They are the first ones.
func ExpiredTriples(pack listpack.Pack, cutoff int64) (n int) {
	for off := pack.First(); off != listpack.None && hasPassed(TripleExpiry(pack, off), cutoff); n++ {
		off = NextTriple(pack, off)
	}
	return n
}

// hasPassed reports whether an expiry, which is 0 for none, is no later than cutoff.
func hasPassed(expiry, cutoff int64) bool { return expiry != 0 && expiry <= cutoff }

// FieldCutoff returns the time, in Unix milliseconds, by which a field must expire to count as expired. It is 0 under
// AccessPolicy.NoExpiry, unless HideKept applies.
func (ks *Keyspace) FieldCutoff() int64 {
	if ks.showsExpired() {
		return 0
	}
	return ks.callTime
}

// HasExpiringFields reports whether record r holds a hash that has a field with an expiry.
func (ks *Keyspace) HasExpiringFields(r data.Ref) bool { return ks.Arena.Tag(r)&expiringTag != 0 }

// ExpiringHashes returns the number of hashes in a database that have a field with an expiry.
func (ks *Keyspace) ExpiringHashes(db int) int { return ks.dbs[db].fieldIndex.Len() }

// FirstFieldExpiry returns the earliest expiry among the fields of the hash in record r, or 0 if no field has one.
func (ks *Keyspace) FirstFieldExpiry(r data.Ref) int64 {
	if d, ok := ks.Object(r).(*Dict); ok {
		return d.FirstExpiry()
	}
	if pack, triples := HashPack(ks.Arena.Val(r)); triples && pack.First() != listpack.None {
		return TripleExpiry(pack, pack.First())
	}
	return 0
}

// nextFieldExpiry returns the earliest expiry after CallTime among the fields of the hash in record r, which must have
// expiring fields. It returns 0 if there is none.
func (ks *Keyspace) nextFieldExpiry(r data.Ref) int64 {
	if d, ok := ks.Object(r).(*Dict); ok {
		if expired := d.ExpiredLen(ks.callTime); expired < d.expiries.Len() {
			return d.expiryAt(expired)
		}
		return 0
	}
	pack, _ := HashPack(ks.Arena.Val(r))
	for off := pack.First(); off != listpack.None; off = NextTriple(pack, off) {
		if expiry := TripleExpiry(pack, off); !hasPassed(expiry, ks.callTime) {
			return expiry
		}
	}
	return 0
}

// allFieldsExpired reports whether record r holds a hash whose fields all expire by cutoff.
func (ks *Keyspace) allFieldsExpired(r data.Ref, cutoff int64) bool {
	return hasPassed(ks.LastFieldExpiry(r), cutoff)
}

// LastFieldExpiry returns the latest expiry among the fields of the hash in record r. It returns 0 if a field has none,
// or if r holds another type.
func (ks *Keyspace) LastFieldExpiry(r data.Ref) int64 {
	if !ks.HasExpiringFields(r) {
		return 0
	}
	if d, ok := ks.Object(r).(*Dict); ok {
		if d.expiries.Len() < d.Len() {
			return 0
		}
		return d.expiryAt(-1)
	}
	pack, _ := HashPack(ks.Arena.Val(r))
	return pack.Get(pack.Last()).Int
}

// IndexFields brings the field index up to date for the hash in record r. It must follow a StorePacked that may have
// changed an expiry.
func (ks *Keyspace) IndexFields(k *Key, r data.Ref) {
	switch expires := ks.FirstFieldExpiry(r) != 0; {
	case expires == ks.HasExpiringFields(r):
	case expires:
		ks.Arena.SetTag(r, ks.Arena.Tag(r)|expiringTag)
		ks.dbs[k.DB].fieldIndex.insert(ks, k, r)
	default:
		ks.unindexFields(k, r)
	}
}

func (ks *Keyspace) unindexFields(k *Key, r data.Ref) {
	ks.Arena.SetTag(r, ks.Arena.Tag(r)&^expiringTag)
	ks.dbs[k.DB].fieldIndex.remove(ks, k, r)
}

// expireAllFields removes a hash whose fields have all expired.
func (ks *Keyspace) expireAllFields(k *Key, r data.Ref) {
	var fields int
	if o := ks.Object(r); o != nil {
		fields = o.Len()
	} else {
		pack, _ := HashPack(ks.Arena.Val(r))
		fields = pack.Len() / TripleWidth
	}
	var names [][]byte
	if ks.Events != nil && ks.Events.NeedsFieldNames() {
		names = ks.expiringFieldNames(r)
	}
	ks.counters.expiredFields += uint64(fields)
	ks.Remove(k, r)
	if ks.Events != nil {
		ks.Events.HashExpired(k, fields, names)
	}
}

// expiringFieldNames returns copies of the field names of a hash whose fields all have an expiry, the earliest first.
func (ks *Keyspace) expiringFieldNames(r data.Ref) (names [][]byte) {
	if d, ok := ks.Object(r).(*Dict); ok {
		for rank := range d.expiries.Len() {
			entry := d.expiries.At(rank)
			names = append(names, bytes.Clone(d.Member(entry.Ref())))
		}
		return names
	}
	pack, _ := HashPack(ks.Arena.Val(r))
	for off := pack.First(); off != listpack.None; off = NextTriple(pack, off) {
		names = append(names, pack.Get(off).Append(nil))
	}
	return names
}

// ExpireFields removes expired fields from the hash in record r, which a lookup has just returned and which therefore
// has another field. It removes at most limit fields from a Dict, and all of them from a small hash. It returns the
// new record and the number of fields removed.
func (ks *Keyspace) ExpireFields(k *Key, r data.Ref, limit int) (newRef data.Ref, removed int) {
	if !hasPassed(ks.FirstFieldExpiry(r), ks.FieldCutoff()) {
		return r, 0
	}
	var names [][]byte
	if d, ok := ks.Object(r).(*Dict); ok {
		for len(names) < limit && hasPassed(d.FirstExpiry(), ks.FieldCutoff()) {
			first := d.expiries.At(0)
			name := bytes.Clone(d.Member(first.Ref()))
			d.Delete(name)
			names = append(names, name)
		}
		ks.reportExpiredFields(k, names, len(names))
		return r, len(names)
	}
	pack, _ := HashPack(ks.EditPacked(k, r))
	for off, n := pack.First(), ExpiredTriples(pack, ks.FieldCutoff()); n > 0; off, n = NextTriple(pack, off), n-1 {
		names = append(names, pack.Get(off).Append(nil))
	}
	r, _ = ks.StorePacked(k, r, MarkTriples(pack.Delete(pack.First(), TripleWidth*len(names))))
	ks.IndexFields(k, r)
	ks.reportExpiredFields(k, names, 1)
	return r, len(names)
}

// ExpireField removes one field of the key's Dict if it has expired. The Dict must have another field.
func (ks *Keyspace) ExpireField(k *Key, d *Dict, name []byte) {
	if r := d.Find(name); r != 0 && d.HasExpired(r) {
		d.Delete(name)
		ks.reportExpiredFields(k, [][]byte{name}, 1)
	}
}

func (ks *Keyspace) reportExpiredFields(k *Key, names [][]byte, changes int) {
	ks.counters.expiredFields += uint64(len(names))
	if ks.Events != nil {
		ks.Events.FieldsExpired(k, names, changes)
	}
}

// expireSomeFieldsIn checks about n hashes of a database and removes about n expired fields at most. It returns the
// number of fields removed, in which a hash that is removed as a whole counts as one.
func (ks *Keyspace) expireSomeFieldsIn(db, n int, skip func(*Key) bool) (removed int) {
	d := &ks.dbs[db]
	ks.expiredScratch = ks.expiredScratch[:0]
	next, done := d.fieldIndex.table.Scan(ks.Arena, ks.hash, d.fieldCursor, n, func(r data.Ref) {
		if !d.fieldIndex.isDropped(ks, r) && hasPassed(ks.FirstFieldExpiry(r), ks.now) {
			ks.expiredScratch = append(ks.expiredScratch, r)
		}
	})
	before := ks.counters.expiredFields
	for _, r := range ks.expiredScratch {
		switch k := ks.keyOf(db, r); {
		case skip(&k):
		case ks.Peek(&k) == 0:
			removed++
		default:
			_, fields := ks.ExpireFields(&k, r, n-removed)
			removed += fields
		}
		if removed >= n { // The cursor stays, so that the next call continues with the same hashes.
			next, done = d.fieldCursor, false
			break
		}
	}
	d.fieldCursor = next
	if done {
		d.fieldCursor = 0
	}
	ks.counters.activelyExpiredFields += ks.counters.expiredFields - before
	return removed
}
