package keyspace

import "github.com/troupedb/troupe/shard/data"

// A large string can share its extent with other keys, and it can be stored in parts, so that no single step copies or
// logs all of it. ShareString or BeginString stores the first part. The later parts must be added under the same
// journal, and need no entries in it, because rolling back the first part restores the key.

// ShareString sets the key, whose current record is r, to the first n bytes of v without copying them.
func (ks *Keyspace) ShareString(k *Key, r data.Ref, v data.SharedValue, n int, expiry int64) {
	r = ks.put(k, r, tag(String, Raw), 0, cellOf(String, n), expiry)
	ks.updateRef(k, r, ks.Arena.SetShared(r, v, n), expiry != 0)
}

// ExtendSharedString lengthens the string that ShareString has stored in record r to the first n bytes of its value.
func (ks *Keyspace) ExtendSharedString(k *Key, r data.Ref, n int) {
	ks.notifyBytes(k, len(ks.Arena.Val(r)), n)
	ks.recount(k.DB, ks.countedCell(r), cellOf(String, n))
	ks.Arena.ExtendShared(r, n)
}

// BeginString sets the key, whose current record is r, to a copy of part, and reserves room for a string of size bytes.
func (ks *Keyspace) BeginString(k *Key, r data.Ref, part []byte, size int, expiry int64) {
	r = ks.put(k, r, tag(String, Raw), len(part), cellOf(String, len(part)), expiry)
	copy(ks.Arena.Val(r), part)
	ks.Arena.Reserve(r, size)
}

// ExtendString appends part to the string that BeginString has stored in record r. r is invalid afterwards.
func (ks *Keyspace) ExtendString(k *Key, r data.Ref, part []byte) {
	from := len(ks.Arena.Val(r))
	ks.notifyBytes(k, from, from+len(part))
	copy(ks.resizeString(k, r, from+len(part))[from:], part)
}

// shareString returns a reference to the string or byte value in record r, which the caller must release. ok is false
// if the value is not in an extent, or is a collection, which would be modified in place; see EditPacked.
func (ks *Keyspace) shareString(r data.Ref) (v data.SharedValue, ok bool) {
	if ks.Kind(r) != String && !ks.IsByteValue(r) {
		return v, false
	}
	return ks.Arena.Share(r)
}

// insertShared is like insert for a string that shares v.
func (ks *Keyspace) insertShared(k *Key, t byte, v data.SharedValue, expiry int64) data.Ref {
	n := len(v.Bytes())
	empty := ks.insert(k, t, 0, contentCell(t, v.Bytes()), expiry)
	r := ks.Arena.SetShared(empty, v, n)
	ks.updateRef(k, empty, r, expiry != 0)
	return r
}
