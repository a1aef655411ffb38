package ranktree

import (
	"bytes"
	"sort"
)

// maxDepth limits the height of a tree. Even if all nodes are only a quarter full, 2^32 elements need at most 9 levels.
const maxDepth = 12

// path records the child taken at each inner node on the way from the root to a leaf.
type path struct {
	steps [maxDepth]step
	depth int
}

type step struct {
	n *node
	i int
}

func (p *path) push(n *node, i int) {
	p.steps[p.depth] = step{n, i}
	p.depth++
}

// rank returns the rank of element i of the path's leaf.
func (p *path) rank(i int) int {
	for _, s := range p.steps[:p.depth] {
		for _, c := range s.n.counts[:s.i] {
			i += int(c)
		}
	}
	return i
}

// order selects what a bound compares.
type order uint8

const (
	byKey    order = iota // score, then member
	byScore               // score only
	byMember              // member only, for a set in which all scores are equal
)

// bound is a search target that divides the elements in two. An element is before the bound if it compares less. An
// equal element is before the bound only if the after field is set.
type bound struct {
	order  order
	after  bool
	score  float64
	member []byte
}

// countBefore returns the number of keys in n that are before b.
func (t *Tree) countBefore(n *node, b *bound) int {
	if b.order == byMember {
		return t.searchMembers(n, 0, n.len(), b)
	}
	lo := scoresBelow(n.scores, b.score)
	if lo == n.len() || n.scores[lo] != b.score {
		return lo
	}
	// Count the keys starting at lo whose score equals the bound's.
	numEqual := sort.Search(n.len()-lo, func(i int) bool { return n.scores[lo+i] != b.score })
	switch {
	case b.order == byKey:
		return t.searchMembers(n, lo, lo+numEqual, b)
	case b.after:
		return lo + numEqual
	}
	return lo
}

// scoresBelow returns the number of scores less than x in an ascending slice. A branchless search measured slower here,
// because branch speculation effectively prefetches a leaf that is not in the cache.
func scoresBelow(scores []float64, x float64) int {
	lo, hi := 0, len(scores)
	for lo < hi {
		mid := int(uint(lo+hi) / 2)
		if scores[mid] < x {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo
}

// searchMembers returns the index of the first key in [lo, hi) of n whose member is not before b, or hi if there is
// none.
func (t *Tree) searchMembers(n *node, lo, hi int, b *bound) int {
	for lo < hi {
		mid := int(uint(lo+hi) / 2)
		if t.memberBefore(n.refs[mid], b) {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo
}

func (t *Tree) memberBefore(ref uint32, b *bound) bool {
	c := bytes.Compare(t.members.Member(ref), b.member)
	return c < 0 || b.after && c == 0
}

// descend finds the first element that is not before b and returns its leaf and index. If i equals leaf.len(), the
// element is the first one in the next leaf, or there is no such element.
func (t *Tree) descend(b *bound, p *path) (leaf *node, i int) {
	n := t.root
	for !n.leaf() {
		i := max(t.countBefore(n, b)-1, 0)
		p.push(n, i)
		n = n.children[i]
	}
	return n, t.countBefore(n, b)
}

// locate returns the position of (score, member) if it is found, and otherwise the position at which it would be
// inserted.
func (t *Tree) locate(score float64, member []byte, p *path) (leaf *node, i int, found bool) {
	// The search must enter a child whose smallest element is the target, so equal keys count as before the bound.
	b := bound{order: byKey, after: true, score: score, member: member}
	leaf, i = t.descend(&b, p)
	if i > 0 && leaf.scores[i-1] == score && bytes.Equal(t.members.Member(leaf.refs[i-1]), member) {
		return leaf, i - 1, true
	}
	return leaf, i, false
}

// descendRank finds the element with the given rank, which must be in [0, Len).
func (t *Tree) descendRank(rank int, p *path) (leaf *node, i int) {
	n := t.root
	for !n.leaf() {
		i := 0
		for ; rank >= int(n.counts[i]); i++ {
			rank -= int(n.counts[i])
		}
		p.push(n, i)
		n = n.children[i]
	}
	return n, rank
}

// Iterator points to an element of a tree. The zero Iterator is invalid, and any modification of the tree invalidates
// all iterators.
type Iterator struct {
	n *node
	i int
}

// Valid reports whether the iterator points to an element. All other methods require a valid iterator.
func (it *Iterator) Valid() bool { return it.n != nil }

// Score returns the element's score.
func (it *Iterator) Score() float64 { return it.n.scores[it.i] }

// Ref returns the element's reference.
func (it *Iterator) Ref() uint32 { return it.n.refs[it.i] }

// Next moves to the next greater element. The iterator becomes invalid after the last one.
func (it *Iterator) Next() {
	if it.i++; it.i == it.n.len() {
		*it = Iterator{n: it.n.next}
	}
}

// Prev moves to the next smaller element. The iterator becomes invalid before the first one.
func (it *Iterator) Prev() {
	if it.i > 0 {
		it.i--
		return
	}
	if *it = (Iterator{n: it.n.prev}); it.n != nil {
		it.i = it.n.len() - 1
	}
}

// iteratorAt returns an iterator at element i of leaf, or at the start of the next leaf if i is the length of leaf.
func iteratorAt(leaf *node, i int) Iterator {
	if i == leaf.len() {
		return Iterator{n: leaf.next}
	}
	return Iterator{n: leaf, i: i}
}

// At returns an iterator at the element with the given zero-based rank. A negative rank counts from the end, where -1
// is the last element. The iterator is invalid if rank is out of range.
func (t *Tree) At(rank int) Iterator {
	if rank < 0 {
		rank += t.length
	}
	if rank < 0 || rank >= t.length {
		return Iterator{}
	}
	var p path
	return iteratorAt(t.descendRank(rank, &p))
}

// SeekScore returns an iterator at the first element whose score is at least score, or strictly greater if after is
// set.
func (t *Tree) SeekScore(score float64, after bool) Iterator {
	var p path
	return iteratorAt(t.descend(&bound{order: byScore, after: after, score: score}, &p))
}

// RankScore returns the number of elements before the one that SeekScore finds.
func (t *Tree) RankScore(score float64, after bool) int {
	var p path
	_, i := t.descend(&bound{order: byScore, after: after, score: score}, &p)
	return p.rank(i)
}

// SeekMember returns an iterator at the first element whose member is at least member, or strictly greater if after is
// set. All scores in the tree must be equal.
func (t *Tree) SeekMember(member []byte, after bool) Iterator {
	var p path
	return iteratorAt(t.descend(&bound{order: byMember, after: after, member: member}, &p))
}

// RankMember returns the number of elements before the one that SeekMember finds.
func (t *Tree) RankMember(member []byte, after bool) int {
	var p path
	_, i := t.descend(&bound{order: byMember, after: after, member: member}, &p)
	return p.rank(i)
}

// Rank returns the number of elements before (score, member). ok is false if the pair is not in the tree.
func (t *Tree) Rank(score float64, member []byte) (rank int, ok bool) {
	var p path
	_, i, found := t.locate(score, member, &p)
	if !found {
		return 0, false
	}
	return p.rank(i), true
}
