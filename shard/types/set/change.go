package set

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/intset"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Add adds members and returns the number that were new. The set changes its encoding when it exceeds the limits in
// cfg.
func (s *Set) Add(cfg *engine.Config, members ...[]byte) (added int64) {
	s.prepareFor(cfg, members)
	for _, m := range members {
		if s.add(cfg, m) {
			added++
		}
	}
	s.store()
	return added
}

// prepareFor chooses an encoding that has room for members. As in Redis, it assumes that they are distinct.
func (s *Set) prepareFor(cfg *engine.Config, members [][]byte) {
	isNew := s.ref == 0
	switch n := len(members); {
	case s.dict != nil || n == 0:
	case fitsIntset(cfg, n) && (s.ints != nil || isNew && isInt(members[0])):
	case s.ints != nil || n > cfg.SetMaxEntries:
		s.convertToDict()
	case isNew:
		s.startPack()
	}
}

func isInt(member []byte) bool {
	_, ok := num.ParseInt(member)
	return ok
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
func (s *Set) add(cfg *engine.Config, member []byte) bool {
	if s.dict == nil && s.pack == nil {
		v, ok := num.ParseInt(member)
		switch {
		case !ok:
			s.convertToPack(cfg)
		case s.ints != nil && s.ints.Has(v):
			return false
		case fitsIntset(cfg, s.Len()+1):
			s.edit()
			s.ints, _ = intset.Set(s.ks.GrowPacked(s.ints, s.ints.Growth(v))).Add(v)
			return true
		default:
			s.convertToDict()
		}
	}
	if s.pack != nil {
		if s.offsetOf(member) != listpack.None {
			return false
		}
		if fitsPack(cfg, s.pack, member) {
			s.edit()
			e := listpack.Str(member)
			s.pack = s.ks.GrowPacked(s.pack, e.Size())
			s.pack = s.pack.Splice(s.pack.End(), 0, e)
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
	if s.pack != nil {
		off := s.offsetOf(member)
		if off != listpack.None {
			s.edit()
			s.pack = s.pack.Delete(off, 1)
		}
		return off != listpack.None
	}
	v, ok := num.ParseInt(member)
	if !ok || s.ints == nil || !s.ints.Has(v) {
		return false
	}
	s.edit()
	s.ints, removed = s.ints.Remove(v)
	return removed
}

// edit prepares the small encoding for modification. A set that has no encoding yet becomes an intset.
func (s *Set) edit() {
	switch {
	case s.edited:
		return
	case s.ref != 0:
		s.setContent(s.ks.EditPacked(s.key, s.ref))
	default:
		s.ints = intset.Init(s.ks.GrowPacked(nil, initialBytes))
	}
	s.edited = true
}

// initialBytes is the initial capacity of a new intset or listpack, which is enough for most sets.
const initialBytes = 512

// startPack makes a set that has no encoding yet an empty listpack.
func (s *Set) startPack() { s.pack, s.edited = listpack.Init(s.ks.GrowPacked(nil, initialBytes)), true }

// content returns the bytes of the small encoding.
func (s *Set) content() []byte {
	if s.pack != nil {
		return s.pack
	}
	return s.ints
}

// setContent updates the view after the bytes of the small encoding have moved.
func (s *Set) setContent(content []byte) {
	if s.pack != nil {
		s.pack = content
	} else {
		s.ints = content
	}
}

// store writes back a modified small encoding, and creates the key if it does not exist.
func (s *Set) store() {
	switch {
	case s.ref == 0 && s.Len() > 0:
		s.put(0, 0)
	case s.edited:
		var content []byte
		s.ref, content = s.ks.StorePacked(s.key, s.ref, s.content())
		s.setContent(content)
		s.edited = false
	}
}

// put stores a newly built set at its key. r is the key's current record, or 0.
func (s *Set) put(r data.Ref, expiry int64) {
	if s.dict != nil {
		s.ref = s.ks.PutObject(s.key, r, s.dict, expiry)
		return
	}
	s.ref = s.ks.PutPacked(s.key, r, keyspace.Set, s.content(), expiry)
	s.setContent(s.ks.Arena.Val(s.ref))
	s.edited = false
}

// convertToPack converts the set from an intset to a listpack, or to a table if it exceeds the limits of a listpack.
func (s *Set) convertToPack(cfg *engine.Config) {
	if s.ints == nil {
		s.startPack()
		return
	}
	pack := intsetToPack(cfg, s.ints)
	if pack == nil {
		s.convertToDict()
		return
	}
	s.edit() // records the old value for undo
	s.ints, s.pack = nil, pack
}

// convertToDict converts the set from a small encoding to a table.
func (s *Set) convertToDict() {
	d := keyspace.NewDict(s.ks, keyspace.Set)
	s.Each(func(member []byte) bool { return d.AddUnobserved(member, nil) })
	if s.ref != 0 {
		s.edit() // records the old value for undo
		s.ref = s.ks.ConvertToObject(s.key, s.ref, d)
	}
	s.ints, s.pack, s.dict, s.edited = nil, nil, d, false
}
