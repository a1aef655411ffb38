package set

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/intset"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Add adds members and returns how many are new. Another member than an integer, or
// more than maxInts of them, makes the set a table.
func (s *Set) Add(maxInts int, members ...[]byte) (added int64) {
	for _, m := range members {
		if s.add(maxInts, m) {
			added++
		}
	}
	s.store()
	return added
}

// Remove removes members and returns how many were there.
func (s *Set) Remove(members ...[]byte) (removed int64) {
	for _, m := range members {
		if s.remove(m) {
			removed++
		}
	}
	s.store()
	return removed
}

// add adds a member; store must follow.
func (s *Set) add(maxInts int, member []byte) bool {
	if s.dict == nil {
		v, ok := num.ParseInt(member)
		switch {
		case ok && s.ints != nil && s.ints.Has(v):
			return false
		case ok && s.Len() < min(maxInts, intset.MaxLen):
			s.edit()
			s.ints, _ = intset.Set(s.ks.GrowPacked(s.ints, s.ints.Growth(v))).Add(v)
			return true
		}
		s.convertToDict()
	}
	if s.ref == 0 {
		return s.dict.AddUnobserved(member, nil)
	}
	return s.dict.Add(member, nil)
}

// remove removes a member; store must follow.
func (s *Set) remove(member []byte) (removed bool) {
	if s.dict != nil {
		return s.dict.Delete(member)
	}
	v, ok := num.ParseInt(member)
	if !ok || s.ints == nil || !s.ints.Has(v) {
		return false
	}
	s.edit()
	s.ints, removed = s.ints.Remove(v)
	return removed
}

// edit begins a change of the array.
func (s *Set) edit() {
	switch {
	case s.edited:
		return
	case s.ref != 0:
		s.ints = s.ks.EditPacked(s.key, s.ref)
	default:
		s.ints = intset.Init(s.ks.GrowPacked(nil, initialIntsetBytes))
	}
	s.edited = true
}

// firstBytes is room for most sets of integers when they are made.
const initialIntsetBytes = 512

// store ends the changes of the array, and makes the key if there is none.
func (s *Set) store() {
	switch {
	case s.ref == 0 && s.Len() > 0:
		s.put(0, 0)
	case s.edited:
		s.ref, s.ints = s.ks.StorePacked(s.key, s.ref, s.ints)
		s.edited = false
	}
}

// put makes a set that no key has yet the value of its key, whose record is r.
func (s *Set) put(r data.Ref, expiry int64) {
	if s.dict != nil {
		s.ref = s.ks.PutObject(s.key, r, s.dict, expiry)
		return
	}
	s.ref = s.ks.PutPacked(s.key, r, keyspace.Set, s.ints, expiry)
	s.ints, s.edited = s.ks.Arena.Val(s.ref), false
}

// enlarge makes a table of the array.
func (s *Set) convertToDict() {
	d := keyspace.NewDict(s.ks, keyspace.Set)
	s.Each(func(member []byte) bool { return d.AddUnobserved(member, nil) })
	if s.ref != 0 {
		if !s.edited { // so that it can be undone
			s.edit()
		}
		s.ref = s.ks.ConvertToObject(s.key, s.ref, d)
	}
	s.ints, s.dict, s.edited = nil, d, false
}
