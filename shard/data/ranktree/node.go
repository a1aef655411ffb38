package ranktree

import "slices"

const (
	// leafCap is the maximum number of elements in a leaf, and fanout is the maximum number of children of an inner
	// node. With these values the arrays exactly fill allocator size classes, binary searches take 7 and 6 steps, and
	// shifts touch few cache lines.
	leafCap = 128
	fanout  = 64
	// minLeafCap is the initial capacity of the leaf in a single-leaf tree.
	minLeafCap = 4
)

// Allocated sizes in bytes.
const (
	nodeBytes   = 80
	keyBytes    = 8 + 4
	branchBytes = fanout * (8 + 4)
	treeBytes   = 64
)

// node is either a leaf, which holds elements, or an inner node, which holds the smallest element of each child's
// subtree. Leaves are linked in order.
type node struct {
	scores []float64
	refs   []uint32
	*branch
	prev, next *node
}

// branch holds the fields that only inner nodes have.
type branch struct {
	children [fanout]*node
	counts   [fanout]uint32 // number of elements in each child's subtree
}

func (n *node) leaf() bool { return n.branch == nil }
func (n *node) len() int   { return len(n.scores) }

func (n *node) limit() int {
	if n.leaf() {
		return leafCap
	}
	return fanout
}

// size returns the number of elements in the subtree rooted at n.
func (n *node) size() int {
	if n.leaf() {
		return n.len()
	}
	sum := 0
	for _, c := range n.counts[:n.len()] {
		sum += int(c)
	}
	return sum
}

func (t *Tree) newLeaf(capacity int) *node {
	t.mem += nodeBytes + capacity*keyBytes
	return &node{scores: make([]float64, 0, capacity), refs: make([]uint32, 0, capacity)}
}

func (t *Tree) newInner() *node {
	t.mem += nodeBytes + branchBytes + fanout*keyBytes
	return &node{scores: make([]float64, 0, fanout), refs: make([]uint32, 0, fanout), branch: new(branch)}
}

// newLike returns an empty leaf if n is a leaf, and an empty inner node otherwise.
func (t *Tree) newLike(n *node) *node {
	if n.leaf() {
		return t.newLeaf(leafCap)
	}
	return t.newInner()
}

// drop subtracts an unlinked node from the tree's memory count.
func (t *Tree) drop(n *node) {
	t.mem -= nodeBytes + cap(n.scores)*keyBytes
	if !n.leaf() {
		t.mem -= branchBytes
	}
}

// resize changes the capacity of the leaf in a single-leaf tree.
func (t *Tree) resize(n *node, capacity int) {
	t.mem += (capacity - cap(n.scores)) * keyBytes
	n.scores = append(make([]float64, 0, capacity), n.scores...)
	n.refs = append(make([]uint32, 0, capacity), n.refs...)
}

// insertKey inserts a key at index i. The node must have spare capacity.
func (n *node) insertKey(i int, score float64, ref uint32) {
	last := n.len()
	n.scores = n.scores[:last+1]
	n.refs = n.refs[:last+1]
	copy(n.scores[i+1:], n.scores[i:last])
	copy(n.refs[i+1:], n.refs[i:last])
	n.scores[i], n.refs[i] = score, ref
}

// insertChild inserts a child at index i of an inner node, which must have spare capacity.
func (n *node) insertChild(i int, child *node) {
	last := n.len()
	copy(n.children[i+1:], n.children[i:last])
	copy(n.counts[i+1:], n.counts[i:last])
	n.children[i], n.counts[i] = child, uint32(child.size())
	n.insertKey(i, child.scores[0], child.refs[0])
}

// refresh recomputes the key and count of child i.
func (n *node) refresh(i int) {
	child := n.children[i]
	n.counts[i] = uint32(child.size())
	n.scores[i], n.refs[i] = child.scores[0], child.refs[0]
}

// remove removes the entries in [i, j).
func (n *node) remove(i, j int) {
	if last := n.len(); !n.leaf() {
		copy(n.children[i:], n.children[j:last])
		copy(n.counts[i:], n.counts[j:last])
		clear(n.children[last-(j-i) : last])
	}
	n.scores = slices.Delete(n.scores, i, j)
	n.refs = slices.Delete(n.refs, i, j)
}

// moveTail moves the entries of n from index i onward to the front of its right neighbor.
func (n *node) moveTail(i int, right *node) {
	count, oldLen := n.len()-i, right.len()
	if !n.leaf() {
		copy(right.children[count:], right.children[:oldLen])
		copy(right.counts[count:], right.counts[:oldLen])
		copy(right.children[:count], n.children[i:n.len()])
		copy(right.counts[:count], n.counts[i:n.len()])
	}
	right.scores = slices.Insert(right.scores, 0, n.scores[i:]...)
	right.refs = slices.Insert(right.refs, 0, n.refs[i:]...)
	n.remove(i, n.len())
}

// moveHead moves the first count entries of right to the end of n, its left
// neighbor.
func (n *node) moveHead(count int, right *node) {
	if oldLen := n.len(); !n.leaf() {
		copy(n.children[oldLen:], right.children[:count])
		copy(n.counts[oldLen:], right.counts[:count])
	}
	n.scores = append(n.scores, right.scores[:count]...)
	n.refs = append(n.refs, right.refs[:count]...)
	right.remove(0, count)
}

// link inserts the leaf right into the chain after n.
func (n *node) link(right *node) {
	right.prev, right.next = n, n.next
	if n.next != nil {
		n.next.prev = right
	}
	n.next = right
}

// unlink removes a leaf from the chain.
func (n *node) unlink() {
	if n.prev != nil {
		n.prev.next = n.next
	}
	if n.next != nil {
		n.next.prev = n.prev
	}
}
