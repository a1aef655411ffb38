package set

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/intset"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/data/rng"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Set is a command's view of a set key. It is valid until the key is modified other than through this view. A missing
// key appears as an empty Set, and adding the first member creates the key.
type Set struct {
	ks  *keyspace.Keyspace
	key *keyspace.Key
	ref data.Ref // the key's record, or 0 if the key does not exist
	// At most one of the encodings is not nil. The two small ones are stored in the record.
	ints intset.Set
	pack listpack.Pack
	dict *keyspace.Dict
	// edited is true while a small encoding has changes that must be stored.
	edited bool
}

// At returns the set stored in record r. If r is 0, it returns an empty set, and the first write creates the key.
func At(ks *keyspace.Keyspace, key *keyspace.Key, r data.Ref) Set {
	s := Set{ks: ks, key: key, ref: r}
	if r == 0 {
		return s
	}
	if o := ks.Object(r); o != nil {
		s.dict = o.(*keyspace.Dict)
	} else if content := ks.Arena.Val(r); keyspace.IsIntset(content) {
		s.ints = content
	} else {
		s.pack = content
	}
	return s
}

// Exists reports whether the key exists.
func (s *Set) Exists() bool { return s.ref != 0 }

// Len returns the number of members.
func (s *Set) Len() int {
	switch {
	case s.dict != nil:
		return s.dict.Len()
	case s.pack != nil:
		return s.pack.Len()
	case s.ints == nil:
		return 0
	}
	return s.ints.Len()
}

// Has reports whether member is in the set.
func (s *Set) Has(member []byte) bool {
	if s.dict != nil {
		_, ok := s.dict.Get(member)
		return ok
	}
	if s.pack != nil {
		return s.offsetOf(member) != listpack.None
	}
	if s.ints == nil {
		return false
	}
	v, ok := num.ParseInt(member)
	return ok && s.ints.Has(v)
}

// offsetOf returns the offset of member in the listpack, or listpack.None.
func (s *Set) offsetOf(member []byte) int { return s.pack.Find(s.pack.First(), member, 0) }

// Each calls f with every member until f returns false. The member is valid only during the call, and f must not modify
// the set.
func (s *Set) Each(f func(member []byte) bool) {
	if s.dict != nil {
		s.dict.Each(func(member, _ []byte) bool { return f(member) })
		return
	}
	var digits [num.MaxIntLen]byte
	if s.ints != nil {
		s.ints.All(func(v int64) bool { return f(num.AppendInt(digits[:0], v)) })
	}
	if s.pack == nil {
		return
	}
	for off := s.pack.First(); off != listpack.None; off = s.pack.Next(off) {
		v := s.pack.Get(off)
		if v.IsInt() {
			v.Str = num.AppendInt(digits[:0], v.Int)
		}
		if !f(v.Str) {
			return
		}
	}
}

// Random returns a random member, which is valid until the next modification. For a table, the choice is only
// approximately uniform. The set must not be empty.
func (s *Set) Random(r *rng.Rand) []byte {
	if s.dict != nil {
		return s.ks.Arena.Key(s.dict.Table().Random(r.Uint64))
	}
	if s.pack != nil {
		return s.pack.Get(s.pack.Seek(r.Intn(s.pack.Len()))).Append(nil)
	}
	return num.AppendInt(nil, s.ints.Random(r))
}
