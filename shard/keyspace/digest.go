package keyspace

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/data"
	"github.com/zeebo/xxh3"
)

const (
	// A slot with more than digestKeys keys, or a value with more than digestElements elements, contributes only its
	// count to a Digest.
	digestKeys     = 4096
	digestElements = 256
	// Only the first digestBytes bytes of a string contribute to a Digest.
	digestBytes = 64 << 10
)

// Digest returns a checksum of one slot, the definitions and the backlog's position. Two keyspaces with the same seed
// have the same digest if those are equal, and very likely different digests otherwise, except in data that the limits
// above leave out; see Difference. Digest takes at most about a millisecond.
func (ks *Keyspace) Digest(slot int) (sum uint64) {
	if end, on := ks.Backlog.End(); on {
		sum = end.Offset<<32 ^ uint64(end.Checksum)
	}
	sum += ks.definitions.Digest()
	for db := range ks.dbs {
		if ks.dbs[db].tables == nil {
			continue
		}
		t := &ks.dbs[db].tables[slot-ks.first]
		sum += uint64(t.Len()) * uint64(2*db+1)
		if t.Len() > digestKeys {
			continue
		}
		t.Each(func(r data.Ref) bool {
			var b [18]byte
			binary.LittleEndian.PutUint64(b[:], uint64(ks.Expiry(r)))
			b[8], b[9] = ks.Arena.Tag(r), byte(db)
			binary.LittleEndian.PutUint64(b[10:], ks.digestValue(r))
			sum += xxh3.HashSeed(b[:], ks.HashOf(ks.Arena.Key(r)))
			return true
		})
	}
	return sum
}

func (ks *Keyspace) digestValue(r data.Ref) (sum uint64) {
	o := ks.Object(r)
	switch {
	case o == nil:
		val := ks.Arena.Val(r)
		return xxh3.HashSeed(val[:min(len(val), digestBytes)], uint64(len(val)))
	case o.Len() > digestElements:
		return uint64(o.Len())
	}
	part := func(name, val []byte) { sum += xxh3.HashSeed(val, ks.HashOf(name)) }
	switch o := o.(type) {
	case ListObject:
		o.Items(0, func(text []byte) bool {
			sum = xxh3.HashSeed(text, sum)
			return true
		})
	case OrderedObject:
		o.Parts(nil, func(name, val []byte) bool {
			part(name, val)
			return true
		})
	case TableObject:
		o.Table().Each(func(e data.Ref) bool {
			sum += xxh3.HashSeed(ks.Arena.Val(e), ks.HashOf(ks.Arena.Key(e))+uint64(ks.Arena.Expiry(e)))
			return true
		})
	}
	return sum
}
