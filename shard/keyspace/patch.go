package keyspace

import (
	"bytes"
	"encoding/binary"

	"github.com/troupedb/troupe/shard/data"
	"github.com/zeebo/xxh3"
)

// A small collection can be tens of kilobytes long, yet a command usually changes only a few bytes. A Recorder can
// therefore encode the new value as a patch: ranges copied from the old value, with literal bytes between them. The
// ranges are found by comparing the two values, without any knowledge of their format.

const (
	// MinPatchBytes is the minimum size in bytes of a value for which a patch pays off.
	MinPatchBytes = 256
	// anchorBytes is the length of an anchor: a piece of the new value that locate searches for in the old value. An
	// anchor is longer than any element under Redis's default limits, because a single element's value often repeats.
	anchorBytes = 160
	// maxShift is the search radius around an anchor's expected offset. The difference between the two lengths is added
	// to it.
	maxShift = 2 * anchorBytes
	// maxSplitDepth limits how many times a span that contains differences is split in two.
	maxSplitDepth = 5
)

// patcher builds the content of an opPatch. For each range copied from the old value, it writes the preceding literal
// bytes, followed by the range's offset and length.
type patcher struct {
	ops      []byte
	old, new []byte
	written  int // length of the prefix of new that has been encoded
}

// span is the range [from, to) of a byte slice.
type span struct{ from, to int }

func (s span) len() int { return s.to - s.from }

// appendPatch appends the length and checksum of the new value, followed by the instructions that build it from the old
// one.
func appendPatch(dst, old, new []byte) []byte {
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(len(new))), xxh3.Hash(new))
	p := patcher{ops: dst, old: old, new: new}
	p.compare(span{0, len(old)}, span{0, len(new)}, maxSplitDepth)
	if p.written < len(new) {
		p.appendCopy(0, len(new), 0)
	}
	return p.ops
}

// compare encodes the ranges that are common to span o of the old value and span n of the new value.
func (p *patcher) compare(o, n span, depth int) {
	if common := commonPrefix(p.old[o.from:o.to], p.new[n.from:n.to]); common > 0 {
		p.appendCopy(o.from, n.from, common)
		o.from, n.from = o.from+common, n.from+common
	}
	common := commonSuffix(p.old[o.from:o.to], p.new[n.from:n.to])
	o.to, n.to = o.to-common, n.to-common
	if depth > 0 && min(o.len(), n.len()) > anchorBytes {
		middle := n.from + (min(o.len(), n.len())-anchorBytes)/2
		oldMiddle := p.locate(o, n, middle)
		p.compare(span{o.from, oldMiddle}, span{n.from, middle}, depth-1)
		p.compare(span{oldMiddle, o.to}, span{middle, n.to}, depth-1)
	}
	if common > 0 {
		p.appendCopy(o.to, n.to, common)
	}
}

// locate takes the anchor that starts at anchorPos in the new value, and searches for it in span o of the old value. It
// returns the anchor's offset in the old value. If there is no match, it assumes that the anchor is as far from the
// start of o as it is from the start of n.
func (p *patcher) locate(o, n span, anchorPos int) int {
	anchor, expected, growth := p.new[anchorPos:anchorPos+anchorBytes], o.from+anchorPos-n.from, n.len()-o.len()
	for _, offset := range [...]int{expected, expected - growth} {
		if offset >= o.from && bytes.HasPrefix(p.old[min(offset, o.to):o.to], anchor) {
			return offset
		}
	}
	from, to := max(expected-maxShift-max(growth, 0), o.from), min(expected+anchorBytes+maxShift+max(-growth, 0), o.to)
	if i := bytes.Index(p.old[from:to], anchor); i >= 0 {
		return from + i
	}
	return expected
}

// appendCopy encodes the literal bytes up to inNew, followed by a copy of n bytes from offset inOld of the old value.
func (p *patcher) appendCopy(inOld, inNew, n int) {
	p.ops = appendText(p.ops, p.new[p.written:inNew])
	p.ops = binary.AppendUvarint(binary.AppendUvarint(p.ops, uint64(inOld)), uint64(n))
	p.written = inNew + n
}

// compareStrides lists the block sizes in which commonPrefix and commonSuffix compare, from largest to smallest.
var compareStrides = [...]int{1024, 64, 8, 1}

func commonPrefix(a, b []byte) (n int) {
	for _, step := range compareStrides {
		for n+step <= min(len(a), len(b)) && bytes.Equal(a[n:n+step], b[n:n+step]) {
			n += step
		}
	}
	return n
}

func commonSuffix(a, b []byte) (n int) {
	for _, step := range compareStrides {
		for n+step <= min(len(a), len(b)) && bytes.Equal(a[len(a)-n-step:len(a)-n], b[len(b)-n-step:len(b)-n]) {
			n += step
		}
	}
	return n
}

// patch applies an opPatch. The checksum shows that the result equals the sender's value. If the sender is another
// node, patch therefore does not validate the elements, which would take ten times as long.
func (imp *Import) patch() bool {
	imp.closeCurrent()
	k, ok := imp.key()
	a, attrsOK := imp.attributes()
	if !ok || !attrsOK {
		return false
	}
	r := imp.ks.lookup(&k)
	if r == 0 || !imp.ks.IsPacked(r) || imp.ks.Kind(r) != a.kind || a.form != formPacked {
		return false
	}
	old, input := imp.ks.Arena.Val(r), len(imp.in.rest)
	size, sum := imp.in.index(len(old)+len(imp.in.rest)), imp.in.number()
	b := imp.ks.GrowPacked(nil, size)
	for len(b) < size && !imp.in.failed {
		text, from := imp.in.byteString(), imp.in.index(len(old))
		b = append(append(b, text...), old[from:from+imp.in.index(len(old)-from)]...)
	}
	if imp.in.failed || size == 0 || len(b) != size || xxh3.Hash(b) != sum {
		return false
	}
	if imp.archived == nil {
		imp.ks.EditPacked(&k, r)
	} else if !imp.editArchived(&k, r, b, input-len(imp.in.rest)) {
		return false
	}
	if r, _ = imp.ks.StorePacked(&k, r, b); a.kind == Hash {
		imp.ks.IndexFields(&k, r)
	}
	if imp.ks.Arena.Expiry(r) != a.expiry {
		imp.ks.SetExpiry(&k, r, a.expiry)
		r = imp.ks.lookup(&k)
	}
	imp.ks.Arena.SetClock(r, a.clock)
	imp.keys++
	return true
}

// ReportRepacked is called when ks replaces old and holds the same values. It reports a change for each value whose
// encoding differs between the two. Observers need to know, because later patches and parts depend on the exact
// encoding.
func ReportRepacked(old, ks *Keyspace) {
	for db := range ks.dbs {
		for _, k := range ks.allKeys(db) {
			var oldKey Key
			old.KeyInSlot(&oldKey, db, k.Slot, k.Name)
			oldRef, newRef := old.lookup(&oldKey), ks.lookup(&k)
			if oldRef == 0 || !sameEncoding(old, ks, oldRef, newRef) {
				ks.notify(Observer.Key, &k)
			}
		}
	}
}

// sameEncoding compares the encodings of two records that hold the same value.
func sameEncoding(old, ks *Keyspace, oldRef, newRef data.Ref) bool {
	if old.IsPacked(oldRef) != ks.IsPacked(newRef) {
		return false
	}
	_, hasParts := ks.Object(newRef).(OrderedObject)
	return !hasParts && !ks.IsPacked(newRef) && !ks.IsByteValue(newRef) || old.sameValue(ks, oldRef, newRef)
}
