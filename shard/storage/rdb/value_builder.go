package rdb

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/data/intset"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types/list"
	"github.com/troupedb/troupe/shard/types/zset"
	"github.com/zeebo/xxh3"
)

// firstDuplicateCheck is the number of elements at which a collection is first checked for duplicates.
const firstDuplicateCheck = 1 << 16

// batchBytes is the approximate size of one batch of operations.
const batchBytes = 64 << 10

var (
	errDuplicate = errors.New("duplicate element in a collection")
	errNaN       = errors.New("a score is not a number")
)

// valueBuilder turns decoded elements into operations for a keyspace.Import. It uses the compact encoding for a
// collection until the collection exceeds the configured limits.
type valueBuilder struct {
	keyspace.Entry
	cfg *engine.Config
	ops []byte
	// flush is called in the middle of a large value when ops has reached batchBytes.
	flush func()
	// strict enables duplicate detection in large collections. By default only small ones are checked here, and the
	// rest are left to keyspace.Import.
	strict bool

	kind      keyspace.Kind
	large     bool
	n         int           // number of elements
	names     []uint64      // hashes of the element names
	nextCheck int           // len(names) at which to check for duplicates next
	pack      listpack.Pack // a small hash or list
	ints      intset.Set
	zset      zset.Packer
	score     [zset.ScoreBytes]byte
}

// str emits a string value.
func (b *valueBuilder) str(val []byte) {
	if n, ok := num.ParseInt(val); ok {
		b.ops = b.AppendInt(b.ops, n)
		return
	}
	if len(val) <= batchBytes {
		b.ops = b.AppendString(b.ops, val)
		return
	}
	b.kind = keyspace.String
	b.ops = b.AppendLarge(b.ops, b.kind, 0)
	for at := 0; at < len(val); {
		part := val[at:min(len(val), at+batchBytes)]
		b.ops = keyspace.AppendBytes(b.ops, at, part)
		at += len(part)
		b.flush()
	}
}

// begin starts a collection.
func (b *valueBuilder) begin(kind keyspace.Kind) {
	b.kind, b.large, b.n, b.names, b.nextCheck = kind, false, 0, b.names[:0], firstDuplicateCheck
	switch kind {
	case keyspace.Set:
		b.ints = intset.Init(b.ints)
	case keyspace.SortedSet:
		b.zset.Reset()
	default:
		b.pack = listpack.Init(b.pack)
	}
}

// add adds an element. val is a hash field's value, or a member's score as a binary double.
func (b *valueBuilder) add(name, val []byte) error {
	b.n++
	if b.kind != keyspace.List && (b.strict || !b.large) {
		if b.names = append(b.names, xxh3.Hash(name)); len(b.names) >= b.nextCheck && b.hasDuplicate() {
			return errDuplicate
		}
	}
	if b.kind == keyspace.SortedSet && math.IsNaN(zset.ScoreOf(val)) {
		return errNaN
	}
	if !b.large {
		if b.addSmall(name, val) {
			return nil
		}
		b.convertToLarge()
	}
	b.element(name, val)
	return nil
}

// addSmall adds an element to a compactly encoded collection. It returns false if the element would exceed the limits
// of that encoding.
func (b *valueBuilder) addSmall(name, val []byte) bool {
	switch b.kind {
	case keyspace.Hash:
		if b.n > b.cfg.HashMaxEntries || max(len(name), len(val)) > b.cfg.HashMaxValue ||
			!b.pack.Fits(len(name)+len(val)) {
			return false
		}
		b.pack = b.pack.Append(name).Append(val)
	case keyspace.List:
		if !list.FitsPack(b.cfg, b.pack, 1, len(name)) {
			return false
		}
		b.pack = b.pack.Append(name)
	case keyspace.SortedSet:
		return b.zset.Add(b.cfg, name, zset.ScoreOf(val))
	case keyspace.Set:
		v, ok := num.ParseInt(name)
		if !ok || b.n > min(b.cfg.SetMaxIntset, intset.MaxLen) {
			return false
		}
		b.ints, _ = b.ints.Add(v)
	}
	return true
}

// convertToLarge switches the collection from the compact to the large encoding.
func (b *valueBuilder) convertToLarge() {
	b.large = true
	b.ops = b.AppendLarge(b.ops, b.kind, b.cfg.ListMaxSize)
	switch b.kind {
	case keyspace.Set:
		b.ints.All(func(v int64) bool {
			b.element(num.AppendInt(nil, v), nil)
			return true
		})
	case keyspace.SortedSet:
		var text [zset.ScoreBytes]byte // not b.score, which may hold the score of the element that is being added
		b.zset.Each(func(member []byte, score float64) { b.element(member, zset.AppendScore(text[:0], score)) })
	default:
		items := sequence{rest: b.pack.Entries(), form: formListpack}
		for name, ok := items.next(); ok; name, ok = items.next() {
			var val []byte
			if b.kind == keyspace.Hash {
				val, _ = items.next()
			}
			b.element(name, val)
		}
	}
}

// element adds an element to a large collection.
func (b *valueBuilder) element(name, val []byte) {
	if b.kind == keyspace.List {
		b.ops = keyspace.AppendItem(b.ops, name)
	} else {
		b.ops = keyspace.AppendElement(b.ops, name, val)
	}
	if len(b.ops) >= batchBytes {
		b.flush()
	}
}

// hasDuplicate reports whether any element occurs twice. It is also called periodically while a collection is read, so
// that input with endlessly repeated elements is rejected before it uses much memory.
func (b *valueBuilder) hasDuplicate() bool {
	slices.Sort(b.names)
	b.nextCheck = max(firstDuplicateCheck, 4*len(b.names))
	for i := 1; i < len(b.names); i++ {
		if b.names[i] == b.names[i-1] {
			return true
		}
	}
	return false
}

// end finishes a collection, which must not be empty.
func (b *valueBuilder) end() error {
	if (b.strict || !b.large) && b.hasDuplicate() {
		return errDuplicate
	}
	switch {
	case b.large && b.kind != keyspace.List:
		b.ops = keyspace.AppendCount(b.ops, b.n)
	case b.large:
	case b.kind == keyspace.Set:
		b.ops = b.AppendPacked(b.ops, b.kind, b.ints)
	case b.kind == keyspace.SortedSet:
		b.ops = b.AppendPacked(b.ops, b.kind, b.zset.Pack())
	default:
		b.ops = b.AppendPacked(b.ops, b.kind, b.pack)
	}
	return nil
}

// parseScore converts a score from text to a binary double.
func (b *valueBuilder) parseScore(text []byte) ([]byte, error) {
	score, ok := num.ParseFloat(text)
	if !ok {
		return nil, errNaN
	}
	return binary.LittleEndian.AppendUint64(b.score[:0], math.Float64bits(score)), nil
}
