package set

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/intset"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Add adds members and returns the number that were new. The set is converted to a table if a member is not an integer,
// or if it grows beyond maxInts members.
func (s *Set) Add(maxInts int, members ...[]byte) (added int64) {
	for _, m := range members {
		if s.add(maxInts, m) {
			added++
		}
	}
	s.store()
	return added
}

// Remove removes members and returns how many of them existed.
func (s *Set) Remove(members ...[]byte) (removed int64) {
	for _, m := range members {
		if s.remove(m) {
			removed++
		}
	}
	s.store()
	return removed
}

// add adds a member. It must be followed by store.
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
	if s.ref == 0 { // the table is not stored at a key yet, so there is no change to record
		return s.dict.AddUnobserved(member, nil)
	}
	return s.dict.Add(member, nil)
}

// remove removes a member. It must be followed by store.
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

// edit prepares the intset for modification.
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

// initialIntsetBytes is the initial capacity of a new intset, which is enough for most sets.
const initialIntsetBytes = 512

// store writes back a modified intset, and creates the key if it does not exist.
func (s *Set) store() {
	switch {
	case s.ref == 0 && s.Len() > 0:
		s.put(0, 0)
	case s.edited:
		s.ref, s.ints = s.ks.StorePacked(s.key, s.ref, s.ints)
		s.edited = false
	}
}

// put stores a newly built set at its key. r is the key's current record, or 0.
func (s *Set) put(r data.Ref, expiry int64) {
	if s.dict != nil {
		s.ref = s.ks.PutObject(s.key, r, s.dict, expiry)
		return
	}
	s.ref = s.ks.PutPacked(s.key, r, keyspace.Set, s.ints, expiry)
	s.ints, s.edited = s.ks.Arena.Val(s.ref), false
}

// convertToDict converts the set from an intset to a table.
func (s *Set) convertToDict() {
	d := keyspace.NewDict(s.ks, keyspace.Set)
	s.Each(func(member []byte) bool { return d.AddUnobserved(member, nil) })
	if s.ref != 0 {
		if !s.edited { // record the old value for undo
			s.edit()
		}
		s.ref = s.ks.ConvertToObject(s.key, s.ref, d)
	}
	s.ints, s.dict, s.edited = nil, d, false
}
