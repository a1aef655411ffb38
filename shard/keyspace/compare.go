package keyspace

import (
	"bytes"
	"fmt"

	"github.com/troupedb/troupe/shard/data"
)

// Difference describes how a key differs between ks and a copy of it with the same slots and seed, "": it does
// not. It ignores the time of the last access. Of values with more than limit elements, or bytes, it compares
// the length only.
func (ks *Keyspace) Difference(other *Keyspace, k *Key, limit int) string {
	a, b := ks.lookup(k), other.lookup(k)
	switch {
	case a == 0 && b == 0:
		return ""
	case a == 0 || b == 0:
		return fmt.Sprintf("key %d %q: there %v, in the copy %v", k.DB, k.Name, a != 0, b != 0)
	case ks.Expiry(a) != other.Expiry(b):
		return fmt.Sprintf("key %d %q: expires at %d, in the copy at %d", k.DB, k.Name, ks.Expiry(a), other.Expiry(b))
	case ks.Arena.Tag(a) != other.Arena.Tag(b):
		return fmt.Sprintf("key %d %q: kept as %#x, in the copy as %#x", k.DB, k.Name, ks.Arena.Tag(a), other.Arena.Tag(b))
	case ks.length(a) != other.length(b), ks.length(a) <= limit && !ks.sameValue(other, a, b):
		return fmt.Sprintf("key %d %q: another %v in the copy", k.DB, k.Name, ks.Kind(a))
	}
	return ""
}

// length returns how many elements, or bytes, a value has.
func (ks *Keyspace) length(r data.Ref) int {
	if o := ks.Object(r); o != nil {
		return o.Len()
	}
	return len(ks.Arena.Val(r))
}

func (ks *Keyspace) sameValue(other *Keyspace, a, b data.Ref) (same bool) {
	switch o := ks.Object(a).(type) {
	case ListObject:
		return sameList(o, other.Object(b).(ListObject))
	case OrderedObject:
		return sameParts(o, other.Object(b).(OrderedObject))
	case TableObject:
		copied := other.Object(b).(TableObject)
		same = o.Len() == copied.Len()
		o.Table().Each(func(r data.Ref) bool {
			name := ks.Arena.Key(r)
			e := copied.Table().Find(other.Arena, other.hash(name), name)
			same = same && e != 0 && bytes.Equal(ks.Arena.Val(r), other.Arena.Val(e))
			return same
		})
		return same
	}
	return bytes.Equal(ks.Arena.Val(a), other.Arena.Val(b))
}

func sameList(a, b ListObject) bool {
	if a.Len() != b.Len() || a.Fill() != b.Fill() {
		return false
	}
	var all []byte // a list is looked at from its first element
	a.Items(0, func(text []byte) bool {
		all = appendText(all, text)
		return true
	})
	b.Items(0, func(text []byte) bool {
		head := appendText(nil, text)
		if !bytes.HasPrefix(all, head) {
			return false
		}
		all = all[len(head):]
		return true
	})
	return len(all) == 0
}

// Differences returns the first Difference of any key.
func (ks *Keyspace) Differences(other *Keyspace, limit int) string {
	for db := range ks.dbs {
		if a, b := ks.Len(db), other.Len(db); a != b {
			return fmt.Sprintf("database %d: %d keys, in the copy %d", db, a, b)
		}
		if a, b := ks.Volatile(db), other.Volatile(db); a != b {
			return fmt.Sprintf("database %d: %d keys that expire, in the copy %d", db, a, b)
		}
		for _, k := range ks.allKeys(db) {
			if d := ks.Difference(other, &k, limit); d != "" {
				return d
			}
		}
	}
	return ""
}
