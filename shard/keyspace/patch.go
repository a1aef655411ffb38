package keyspace

import (
	"bytes"
	"encoding/binary"

	"github.com/zeebo/xxh3"
)

// A small collection may have tens of kilobytes, of which a command changes a few. So a Recorder can write it as a patch
// of the value before: pieces of that, and new bytes between them. It finds the pieces by comparing the two values,
// without knowing their format.

const (
	// PatchFrom is from how many bytes on a patch is worth it.
	PatchFrom = 256
	// anchorBytes is how long a piece is that is looked for in the old value: more than an element has by Redis's default
	// limits, as the values of elements are often equal.
	anchorBytes = 160
	// maxShift is how far from its place it is looked for, besides by how much the lengths differ.
	maxShift = 2 * anchorBytes
	// maxHalvings bounds the search: so many times a stretch with differences is cut in two.
	maxSplitDepth = 5
)

// patcher appends the content of an opPatch: for each piece of the old value the new bytes before it, its offset and its
// length.
type patcher struct {
	ops      []byte
	old, new []byte
	written  int // bytes of new
}

// stretch is old[from:to], or new[from:to].
type span struct{ from, to int }

func (s span) len() int { return s.to - s.from }

// appendPatch appends the length of new, its checksum, and what makes it of old.
func appendPatch(dst, old, new []byte) []byte {
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(len(new))), xxh3.Hash(new))
	p := patcher{ops: dst, old: old, new: new}
	p.compare(span{0, len(old)}, span{0, len(new)}, maxSplitDepth)
	if p.written < len(new) {
		p.appendCopy(0, len(new), 0)
	}
	return p.ops
}

// compare writes the pieces that two stretches have in common.
func (p *patcher) compare(o, n span, depth int) {
	if same := commonPrefix(p.old[o.from:o.to], p.new[n.from:n.to]); same > 0 {
		p.appendCopy(o.from, n.from, same)
		o.from, n.from = o.from+same, n.from+same
	}
	same := commonSuffix(p.old[o.from:o.to], p.new[n.from:n.to])
	o.to, n.to = o.to-same, n.to-same
	if depth > 0 && min(o.len(), n.len()) > anchorBytes {
		middle := n.from + (min(o.len(), n.len())-anchorBytes)/2
		oldMiddle := p.locate(o, n, middle)
		p.compare(span{o.from, oldMiddle}, span{n.from, middle}, depth-1)
		p.compare(span{oldMiddle, o.to}, span{middle, n.to}, depth-1)
	}
	if same > 0 {
		p.appendCopy(o.to, n.to, same)
	}
}

// locate returns where the old stretch has the anchor that begins at an offset of the new value. If it has not, it
// returns the same place.
func (p *patcher) locate(o, n span, at int) int {
	anchor, same, grown := p.new[at:at+anchorBytes], o.from+at-n.from, n.len()-o.len()
	for _, offset := range [...]int{same, same - grown} {
		if offset >= o.from && bytes.HasPrefix(p.old[min(offset, o.to):o.to], anchor) {
			return offset
		}
	}
	from, to := max(same-maxShift-max(grown, 0), o.from), min(same+anchorBytes+maxShift+max(-grown, 0), o.to)
	if i := bytes.Index(p.old[from:to], anchor); i >= 0 {
		return from + i
	}
	return same
}

// piece writes that new has n bytes of old at an offset, and the bytes before them.
func (p *patcher) appendCopy(inOld, inNew, n int) {
	p.ops = appendText(p.ops, p.new[p.written:inNew])
	p.ops = binary.AppendUvarint(binary.AppendUvarint(p.ops, uint64(inOld)), uint64(n))
	p.written = inNew + n
}

// steps are how many bytes samePrefix and sameSuffix compare at a time, as long as they are equal.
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

// patch carries out an opPatch. It does not check the elements of the result, which would take ten times as long: the
// checksum tells that it is the value that the writer has.
func (m *Import) patch() bool {
	m.closeCurrent()
	k, ok := m.key()
	a, fits := m.attributes()
	if !ok || !fits {
		return false
	}
	r := m.ks.lookup(&k)
	if r == 0 || !m.ks.IsPacked(r) || m.ks.Kind(r) != a.kind || a.form != formPacked {
		return false
	}
	old := m.ks.Arena.Val(r)
	size, sum := m.in.index(len(old)+len(m.in.rest)), m.in.number()
	b := m.ks.GrowPacked(nil, size)
	for len(b) < size && !m.in.bad {
		text, from := m.in.text(), m.in.index(len(old))
		b = append(append(b, text...), old[from:from+m.in.index(len(old)-from)]...)
	}
	if m.in.bad || size == 0 || len(b) != size || xxh3.Hash(b) != sum {
		return false
	}
	m.ks.EditPacked(&k, r)
	r, _ = m.ks.StorePacked(&k, r, b)
	if m.ks.Arena.Expiry(r) != a.expiry {
		m.ks.SetExpiry(&k, r, a.expiry)
		r = m.ks.lookup(&k)
	}
	m.ks.Arena.SetClock(r, a.clock)
	m.keys++
	return true
}

// ReportRepacked reports a change of each key of ks that is a small collection here or in old, and has other bytes there. ks has
// replaced old, and has the same values, but later records of them depend on their form.
func ReportRepacked(old, ks *Keyspace) {
	for db := range ks.dbs {
		for _, k := range ks.allKeys(db) {
			var oldKey Key
			old.KeyInSlot(&oldKey, db, k.Slot, k.Name)
			was, is := old.lookup(&oldKey), ks.lookup(&k)
			if was == 0 || old.IsPacked(was) != ks.IsPacked(is) || ks.IsPacked(is) && !bytes.Equal(old.Arena.Val(was), ks.Arena.Val(is)) {
				ks.notify(Observer.Key, &k)
			}
		}
	}
}
