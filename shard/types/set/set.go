package set

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/intset"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/data/rng"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Set is a command's view of a set key. It is valid until the key is modified other than through this view. A missing
// key appears as an empty Set, and adding the first member creates the key.
type Set struct {
	ks   *keyspace.Keyspace
	key  *keyspace.Key
	ref  data.Ref       // the key's record, or 0 if the key does not exist
	ints intset.Set     // small encoding, stored in the record
	dict *keyspace.Dict // large encoding, used once the members no longer fit in an intset
	// edited is true while ints has changes that must be stored.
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
	} else {
		s.ints = ks.Arena.Val(r)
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
	if s.ints == nil {
		return false
	}
	v, ok := num.ParseInt(member)
	return ok && s.ints.Has(v)
}

// Each calls f with every member until f returns false. The member is valid only during the call, and f must not modify
// the set.
func (s *Set) Each(f func(member []byte) bool) {
	if s.dict != nil {
		s.dict.Each(func(member, _ []byte) bool { return f(member) })
		return
	}
	if s.ints == nil {
		return
	}
	var digits [num.MaxIntLen]byte
	s.ints.All(func(v int64) bool { return f(num.AppendInt(digits[:0], v)) })
}

// Random returns a random member, which is valid until the next modification. For a table, the choice is only
// approximately uniform. The set must not be empty.
func (s *Set) Random(r *rng.Rand) []byte {
	if s.dict != nil {
		return s.ks.Arena.Key(s.dict.Table().Random(r.Uint64))
	}
	return num.AppendInt(nil, s.ints.Random(r))
}
