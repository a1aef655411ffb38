package ranktree

import "bytes"

// Members resolves the references in a tree to member bytes.
type Members interface {
	Member(ref uint32) []byte
}

// Tree is an ordered set of (score, member) pairs. Create one with New.
type Tree struct {
	root    *node
	members Members
	length  int
	mem     int
}

// New returns an empty tree that resolves references with m.
func New(m Members) *Tree {
	t := &Tree{members: m}
	t.root = t.newLeaf(0)
	return t
}

// Len returns the number of elements.
func (t *Tree) Len() int { return t.length }

// MemBytes returns the number of bytes allocated for the tree, excluding the members.
func (t *Tree) MemBytes() int { return treeBytes + t.mem }

// Insert adds the member identified by ref with the given score. If that pair is already present, nothing changes and
// added is false.
func (t *Tree) Insert(score float64, ref uint32) (added bool) {
	var p path
	leaf, i, found := t.locate(score, t.members.Member(ref), &p)
	if found {
		return false
	}
	t.length++
	t.insertAt(&p, leaf, i, score, ref)
	return true
}

// Append adds the member identified by ref, which with the given score must sort after all elements of the tree. It is
// faster than Insert, because it compares nothing.
func (t *Tree) Append(score float64, ref uint32) {
	var p path
	leaf := t.root
	for ; !leaf.leaf(); leaf = leaf.children[leaf.len()-1] {
		p.push(leaf, leaf.len()-1)
	}
	t.length++
	t.insertAt(&p, leaf, leaf.len(), score, ref)
}

// insertAt inserts an element at index i of the path's leaf, and propagates keys, counts and splits up to the root.
func (t *Tree) insertAt(p *path, leaf *node, i int, score float64, ref uint32) {
	if t.root == leaf && leaf.len() == cap(leaf.scores) && leaf.len() < leafCap {
		t.resize(leaf, min(leafCap, max(minLeafCap, leaf.len()*3/2)))
	}
	n, index, right := t.splitIfFull(leaf, i)
	n.insertKey(index, score, ref)
	for d := p.depth - 1; d >= 0; d-- {
		s := p.steps[d]
		if right == nil {
			s.n.counts[s.i]++
			if i == 0 && s.n.children[s.i].len() > 0 {
				child := s.n.children[s.i]
				s.n.scores[s.i], s.n.refs[s.i] = child.scores[0], child.refs[0]
			}
			continue
		}
		s.n.refresh(s.i)
		parent, index, split := t.splitIfFull(s.n, s.i+1)
		parent.insertChild(index, right)
		right = split
	}
	if right != nil {
		root := t.newInner()
		root.insertChild(0, t.root)
		root.insertChild(1, right)
		t.root = root
	}
}

// splitIfFull makes room for an insertion at index i of n, by splitting n if it is full. It returns the node and index
// at which to insert, and the new right neighbor if n was split.
func (t *Tree) splitIfFull(n *node, i int) (target *node, index int, right *node) {
	count := n.len()
	if count < n.limit() {
		return n, i, nil
	}
	right = t.newLike(n)
	middle := count / 2
	switch {
	case !n.leaf(): // always split evenly, which bounds the tree's height; see maxDepth
	case i == count && n.next == nil: // keep leaves full under ascending insertion
		middle = count
	case i == 0 && n.prev == nil: // likewise under descending insertion
		middle = 0
	}
	n.moveTail(middle, right)
	if n.leaf() {
		n.link(right)
	}
	if i > middle || i == count {
		return right, i - middle, right
	}
	return n, i, right
}

// Delete removes (score, member) and returns its reference. ok is false if the pair is not in the tree.
func (t *Tree) Delete(score float64, member []byte) (ref uint32, ok bool) {
	var p path
	leaf, i, found := t.locate(score, member, &p)
	if !found {
		return 0, false
	}
	ref = leaf.refs[i]
	t.removeAt(&p, leaf, i, 1)
	return ref, true
}

// Update changes a member's score from old to score. If (old, member) is not in the tree, nothing changes and ok is
// false.
func (t *Tree) Update(old float64, member []byte, score float64) (ok bool) {
	var p path
	leaf, i, found := t.locate(old, member, &p)
	if !found {
		return false
	}
	ref := leaf.refs[i]
	if !t.fitsBetween(leaf, i, score, member) {
		t.removeAt(&p, leaf, i, 1)
		return t.Insert(score, ref)
	}
	leaf.scores[i] = score
	for d := p.depth - 1; d >= 0 && i == 0; d-- {
		s := p.steps[d]
		s.n.scores[s.i] = score
		i = s.i
	}
	return true
}

// Replace makes ref the reference of the element that has the given score and the same member as ref. The element must
// be in the tree, and its previous reference must still be resolvable.
func (t *Tree) Replace(score float64, ref uint32) {
	var p path
	leaf, i, found := t.locate(score, t.members.Member(ref), &p)
	if !found {
		panic("ranktree: the element to replace is missing")
	}
	leaf.refs[i] = ref
	for d := p.depth - 1; d >= 0 && i == 0; d-- {
		s := p.steps[d]
		s.n.refs[s.i] = ref
		i = s.i
	}
}

// fitsBetween reports whether (score, member) can replace element i of leaf without violating the order.
func (t *Tree) fitsBetween(leaf *node, i int, score float64, member []byte) bool {
	prev, next := Iterator{leaf, i}, Iterator{leaf, i}
	prev.Prev()
	next.Next()
	return !(prev.Valid() && t.compare(&prev, score, member) > 0) &&
		!(next.Valid() && t.compare(&next, score, member) < 0)
}

func (t *Tree) compare(it *Iterator, score float64, member []byte) int {
	switch s := it.Score(); {
	case s < score:
		return -1
	case s > score:
		return 1
	}
	return bytes.Compare(t.members.Member(it.Ref()), member)
}

// DeleteRange removes up to count elements, beginning at rank start. If visit is not nil, it is called with every
// element before that element is removed. It may free the referenced member but must not access the tree.
func (t *Tree) DeleteRange(start, count int, visit func(score float64, ref uint32)) {
	count = min(count, t.length-start)
	for count > 0 {
		var p path
		leaf, i := t.descendRank(start, &p)
		n := min(count, leaf.len()-i)
		for j := i; visit != nil && j < i+n; j++ {
			visit(leaf.scores[j], leaf.refs[j])
		}
		t.removeAt(&p, leaf, i, n)
		count -= n
	}
}

// removeAt removes count elements starting at index i of the path's leaf, and propagates keys, counts and merges up to
// the root.
func (t *Tree) removeAt(p *path, leaf *node, i, count int) {
	t.length -= count
	leaf.remove(i, i+count)
	for d := p.depth - 1; d >= 0; d-- {
		s := p.steps[d]
		child := s.n.children[s.i]
		s.n.counts[s.i] -= uint32(count)
		if child.len() == 0 {
			t.removeChild(s.n, s.i)
			continue
		}
		s.n.scores[s.i], s.n.refs[s.i] = child.scores[0], child.refs[0]
		if child.len() < child.limit()/4 && s.n.len() > 1 {
			t.balance(s.n, min(s.i, s.n.len()-2))
		}
	}
	t.lowerRoot()
}

// removeChild removes child i of n, which must be empty.
func (t *Tree) removeChild(n *node, i int) {
	child := n.children[i]
	if child.leaf() {
		child.unlink()
	}
	t.drop(child)
	n.remove(i, i+1)
}

// balance merges children i and i+1 of n if the result has space left to grow, and otherwise evens out their sizes.
func (t *Tree) balance(n *node, i int) {
	left, right := n.children[i], n.children[i+1]
	total := left.len() + right.len()
	switch half := total / 2; {
	case total <= left.limit()*3/4:
		left.moveHead(right.len(), right)
		n.refresh(i)
		t.removeChild(n, i+1)
		return
	case left.len() < half:
		left.moveHead(half-left.len(), right)
	default:
		left.moveTail(half, right)
	}
	n.refresh(i)
	n.refresh(i + 1)
}

// lowerRoot removes roots that have a single child, and shrinks the leaf of a single-leaf tree if it is mostly empty.
func (t *Tree) lowerRoot() {
	for !t.root.leaf() && t.root.len() <= 1 {
		old := t.root
		if t.root = old.children[0]; t.root == nil {
			t.root = t.newLeaf(0)
		}
		t.drop(old)
	}
	if n := t.root; n.leaf() && cap(n.scores) > minLeafCap && n.len() < cap(n.scores)/4 {
		t.resize(n, max(minLeafCap, 2*n.len()))
	}
}
