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
// collection as long as the configured limits allow.
type valueBuilder struct {
	keyspace.Entry
	cfg *engine.Config
	ops []byte
	// flush is called in the middle of a large value when ops has reached batchBytes.
	flush func()
	// strict enables duplicate detection for large values too. Otherwise that is left to the keyspace.Import.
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
func (o *valueBuilder) str(val []byte) {
	if n, ok := num.ParseInt(val); ok {
		o.ops = o.AppendInt(o.ops, n)
		return
	}
	if len(val) <= batchBytes {
		o.ops = o.AppendString(o.ops, val)
		return
	}
	o.kind = keyspace.String
	o.ops = o.AppendLarge(o.ops, o.kind, 0)
	for at := 0; at < len(val); {
		part := val[at:min(len(val), at+batchBytes)]
		o.ops = keyspace.AppendBytes(o.ops, at, part)
		at += len(part)
		o.flush()
	}
}

// begin starts a collection.
func (o *valueBuilder) begin(kind keyspace.Kind) {
	o.kind, o.large, o.n, o.names, o.nextCheck = kind, false, 0, o.names[:0], firstDuplicateCheck
	switch kind {
	case keyspace.Set:
		o.ints = intset.Init(o.ints)
	case keyspace.SortedSet:
		o.zset.Reset()
	default:
		o.pack = listpack.Init(o.pack)
	}
}

// add adds an element. val is a hash field's value, or a member's score as a binary double.
func (o *valueBuilder) add(name, val []byte) error {
	o.n++
	if o.kind != keyspace.List && (o.strict || !o.large) {
		if o.names = append(o.names, xxh3.Hash(name)); len(o.names) >= o.nextCheck && o.hasDuplicate() {
			return errDuplicate
		}
	}
	if o.kind == keyspace.SortedSet && math.IsNaN(zset.ScoreOf(val)) {
		return errNaN
	}
	if !o.large {
		if o.addSmall(name, val) {
			return nil
		}
		o.convertToLarge()
	}
	o.element(name, val)
	return nil
}

// addSmall adds an element to a compactly encoded collection. It returns false if the element would exceed the limits
// of that encoding.
func (o *valueBuilder) addSmall(name, val []byte) bool {
	switch o.kind {
	case keyspace.Hash:
		if o.n > o.cfg.HashMaxEntries || max(len(name), len(val)) > o.cfg.HashMaxValue ||
			!o.pack.Fits(len(name)+len(val)) {
			return false
		}
		o.pack = o.pack.Append(name).Append(val)
	case keyspace.List:
		if !list.FitsPack(o.cfg, o.pack, 1, len(name)) {
			return false
		}
		o.pack = o.pack.Append(name)
	case keyspace.SortedSet:
		return o.zset.Add(o.cfg, name, zset.ScoreOf(val))
	case keyspace.Set:
		v, ok := num.ParseInt(name)
		if !ok || o.n > min(o.cfg.SetMaxIntset, intset.MaxLen) {
			return false
		}
		o.ints, _ = o.ints.Add(v)
	}
	return true
}

// convertToLarge switches the collection from the compact to the large encoding.
func (o *valueBuilder) convertToLarge() {
	o.large = true
	o.ops = o.AppendLarge(o.ops, o.kind, o.cfg.ListMaxSize)
	switch o.kind {
	case keyspace.Set:
		o.ints.All(func(v int64) bool {
			o.element(num.AppendInt(nil, v), nil)
			return true
		})
	case keyspace.SortedSet:
		var text [zset.ScoreBytes]byte // not b.score, which may hold the score of the element that is being added
		o.zset.Each(func(member []byte, score float64) { o.element(member, zset.AppendScore(text[:0], score)) })
	default:
		items := sequence{rest: o.pack.Entries(), form: formListpack}
		for name, ok := items.next(); ok; name, ok = items.next() {
			var val []byte
			if o.kind == keyspace.Hash {
				val, _ = items.next()
			}
			o.element(name, val)
		}
	}
}

// element adds an element to a large collection.
func (o *valueBuilder) element(name, val []byte) {
	if o.kind == keyspace.List {
		o.ops = keyspace.AppendItem(o.ops, name)
	} else {
		o.ops = keyspace.AppendElement(o.ops, name, val)
	}
	if len(o.ops) >= batchBytes {
		o.flush()
	}
}

// hasDuplicate reports whether any element occurs twice. It is called periodically, so that input which repeats
// elements endlessly is rejected before it uses much memory.
func (o *valueBuilder) hasDuplicate() bool {
	slices.Sort(o.names)
	o.nextCheck = max(firstDuplicateCheck, 4*len(o.names))
	for i := 1; i < len(o.names); i++ {
		if o.names[i] == o.names[i-1] {
			return true
		}
	}
	return false
}

// end finishes a collection, which must not be empty.
func (o *valueBuilder) end() error {
	if (o.strict || !o.large) && o.hasDuplicate() {
		return errDuplicate
	}
	switch {
	case o.large && o.kind != keyspace.List:
		o.ops = keyspace.AppendCount(o.ops, o.n)
	case o.large:
	case o.kind == keyspace.Set:
		o.ops = o.AppendPacked(o.ops, o.kind, o.ints)
	case o.kind == keyspace.SortedSet:
		o.ops = o.AppendPacked(o.ops, o.kind, o.zset.Pack())
	default:
		o.ops = o.AppendPacked(o.ops, o.kind, o.pack)
	}
	return nil
}

// parseScore converts a score from text to a binary double.
func (o *valueBuilder) parseScore(text []byte) ([]byte, error) {
	score, ok := num.ParseFloat(text)
	if !ok {
		return nil, errNaN
	}
	return binary.LittleEndian.AppendUint64(o.score[:0], math.Float64bits(score)), nil
}
