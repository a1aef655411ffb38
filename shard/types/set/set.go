package set

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/intset"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/data/rng"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Set is the value of a set key as a command sees it. It is good until the key is
// changed by others. A key that is not there has a Set without members, whose first
// member makes the key.
type Set struct {
	ks   *keyspace.Keyspace
	key  *keyspace.Key
	ref  data.Ref       // the key's record; 0: there is no key
	ints intset.Set     // while small; in the record
	dict *keyspace.Dict // else
	// edited: ints is being changed, and must be stored.
	edited bool
}

// At returns the set in record r, or without a record the one that key may get.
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

// Exists tells whether there is a key.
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

// Has tells whether member is in the set.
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

// Each calls f with every member until it says false: a view that ends with the
// call. f must not change the set.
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

// Random returns a member, each equally likely: a view that is valid until the
// next change. The set must not be empty.
func (s *Set) Random(r *rng.Rand) []byte {
	if s.dict != nil {
		return s.ks.Arena.Key(s.dict.Table().Random(r.Uint64))
	}
	return num.AppendInt(nil, s.ints.Random(r))
}
