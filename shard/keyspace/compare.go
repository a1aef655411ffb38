package keyspace

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/troupedb/troupe/shard/data"
)

// Difference describes how a key differs between ks and other, which must be a copy with the same slots and seed. It
// returns "" if there is no difference. Access clocks are ignored, and values with more than limit elements or bytes
// are compared only by length.
func (ks *Keyspace) Difference(other *Keyspace, k *Key, limit int) string {
	a, b := ks.lookup(k), other.lookup(k)
	switch {
	case a == 0 && b == 0:
		return ""
	case a == 0 || b == 0:
		return fmt.Sprintf("key %d %q: exists is %v, but %v in the copy", k.DB, k.Name, a != 0, b != 0)
	case ks.Expiry(a) != other.Expiry(b):
		return fmt.Sprintf("key %d %q: expires at %d, but at %d in the copy",
			k.DB, k.Name, ks.Expiry(a), other.Expiry(b))
	case ks.Arena.Tag(a) != other.Arena.Tag(b):
		return fmt.Sprintf("key %d %q: tag is %#x, but %#x in the copy",
			k.DB, k.Name, ks.Arena.Tag(a), other.Arena.Tag(b))
	case !ks.labelsAreIndexed(k, ks.Object(a)), !other.labelsAreIndexed(k, other.Object(b)):
		return fmt.Sprintf("key %d %q: a label index is out of date", k.DB, k.Name)
	case ks.length(a) != other.length(b), ks.length(a) <= limit && !ks.sameValue(other, a, b):
		return fmt.Sprintf("key %d %q: the value differs in the copy", k.DB, k.Name)
	}
	return ""
}

// length returns the number of elements in a large value, or the number of bytes in any other value.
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
			same = same && e != 0 && bytes.Equal(ks.Arena.Val(r), other.Arena.Val(e)) &&
				ks.Arena.Expiry(r) == other.Arena.Expiry(e)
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
	var encoded []byte // buffered, because lists can only be iterated with a callback
	a.Items(0, func(text []byte) bool {
		encoded = appendText(encoded, text)
		return true
	})
	b.Items(0, func(text []byte) bool {
		head := appendText(nil, text)
		if !bytes.HasPrefix(encoded, head) {
			return false
		}
		encoded = encoded[len(head):]
		return true
	})
	return len(encoded) == 0
}

// FirstDifference compares all keys and returns the first difference, or "" if there is none. See Difference.
// It also reports a wrong histogram of sizes on either side.
func (ks *Keyspace) FirstDifference(other *Keyspace, limit int) string {
	if err := errors.Join(ks.CheckSizes(), other.CheckSizes()); err != nil {
		return err.Error()
	}
	if ks.definitions.Digest() != other.definitions.Digest() {
		return "the definitions differ in the copy"
	}
	for db := range ks.dbs {
		if a, b := ks.Len(db), other.Len(db); a != b {
			return fmt.Sprintf("database %d: %d keys, but %d in the copy", db, a, b)
		}
		if a, b := ks.Volatile(db), other.Volatile(db); a != b {
			return fmt.Sprintf("database %d: %d keys with an expiry, but %d in the copy", db, a, b)
		}
		if a, b := ks.ExpiringHashes(db), other.ExpiringHashes(db); a != b {
			return fmt.Sprintf("database %d: %d hashes with expiring fields, but %d in the copy", db, a, b)
		}
		for _, k := range ks.allKeys(db) {
			if d := ks.Difference(other, &k, limit); d != "" {
				return d
			}
		}
	}
	return ""
}
