// Package completion stores scored strings in a radix tree, and finds the best ones for a prefix. Each node bounds the
// scores below it, so a search for a few completions usually visits a small part of the strings that match.
package completion

import (
	"iter"
	"slices"
	"sort"
	"strings"
	"unicode/utf8"
	"unsafe"

	"github.com/troupedb/troupe/shard/data"
)

// These are RediSearch's limits for a text. MaxTextBytes also limits the depth of a Trie, and thus all recursion.
const (
	MaxTextBytes = 512
	maxTextRunes = 255
)

// ValidText reports whether a Trie can hold the text.
func ValidText(text []byte) bool {
	return len(text) > 0 && len(text) <= MaxTextBytes && utf8.RuneCount(text) <= maxTextRunes
}

// Entry is an element of a Trie. Text must satisfy ValidText, and Score must not be NaN.
type Entry struct {
	Text, Payload string
	Score         float32
}

// Trie is a set of entries with distinct texts, in the order of their bytes. The zero value is empty.
type Trie struct {
	root  node
	bytes int64
}

// node is the subtree of the entries that begin with text. Except for the root, it is an entry or has several children.
type node struct {
	text, payload string
	children      []node // sorted by branch
	score         float32
	branch        byte  // the first byte of text that the parent lacks
	length        uint8 // the number of characters in text, or 0 if the node is not an entry

	// These fields summarize the entries of the subtree, if it has any.
	minLength uint8
	maxScore  float32
	count     uint32
}

// NodeBytes is the memory of a node without its strings. A Trie has one or two nodes for each entry.
const NodeBytes = int(unsafe.Sizeof(node{}))

func (n *node) isEntry() bool { return n.length > 0 }
func (n *node) entry() Entry  { return Entry{n.text, n.payload, n.score} }

// heapBytes returns the memory that n refers to directly.
func (n *node) heapBytes() int64 {
	return data.HeapSize(uintptr(len(n.text))) + data.HeapSize(uintptr(len(n.payload))) +
		int64(cap(n.children)*NodeBytes)
}

// childFor returns the position of the only child that can lead to text, which must be longer than n.text.
func (n *node) childFor(text string) (i int, found bool) {
	branch := text[len(n.text)]
	return sort.Find(len(n.children), func(i int) int { return int(branch) - int(n.children[i].branch) })
}

// include adds count entries with the given bounds to the summary.
func (n *node) include(count uint32, maxScore float32, minLength uint8) {
	if n.count > 0 {
		maxScore, minLength = max(n.maxScore, maxScore), min(n.minLength, minLength)
	}
	n.count, n.maxScore, n.minLength = n.count+count, maxScore, minLength
}

// summarize computes the summary from those of the children.
func (n *node) summarize() {
	n.count = 0
	if n.isEntry() {
		n.include(1, n.score, n.length)
	}
	for i := range n.children {
		child := &n.children[i]
		n.include(child.count, child.maxScore, child.minLength)
	}
}

// Len returns the number of entries.
func (t *Trie) Len() int { return int(t.root.count) }

// MemBytes returns the memory that t refers to.
func (t *Trie) MemBytes() int64 { return t.bytes }

// Get returns the entry with the given text, or the zero Entry.
func (t *Trie) Get(text string) (e Entry, found bool) {
	n := &t.root
	for len(n.text) < len(text) {
		i, found := n.childFor(text)
		if !found {
			return Entry{}, false
		}
		n = &n.children[i]
	}
	if !n.isEntry() || n.text != text {
		return Entry{}, false
	}
	return n.entry(), true
}

// Set adds an entry, or replaces the one with the same text.
func (t *Trie) Set(e Entry) { t.set(&t.root, e, uint8(utf8.RuneCountInString(e.Text))) }

func (t *Trie) set(n *node, e Entry, length uint8) (added bool) {
	t.bytes -= n.heapBytes()
	if len(n.text) == len(e.Text) {
		added = !n.isEntry()
		n.payload, n.score, n.length = e.Payload, e.Score, length
	} else {
		added = t.set(t.makeChild(n, e.Text), e, length)
	}
	t.bytes += n.heapBytes()
	if added {
		n.include(1, e.Score, length)
	} else {
		n.summarize()
	}
	return added
}

// makeChild returns the child of n whose text is a prefix of the given one, and creates it if necessary.
func (t *Trie) makeChild(n *node, text string) *node {
	i, found := n.childFor(text)
	if !found {
		n.children = slices.Insert(n.children, i, node{text: text, branch: text[len(n.text)]})
		t.bytes += n.children[i].heapBytes()
		return &n.children[i]
	}
	child, shared := &n.children[i], len(n.text)
	for shared < min(len(text), len(child.text)) && text[shared] == child.text[shared] {
		shared++
	}
	if shared < len(child.text) {
		below := *child
		below.branch = below.text[shared]
		*child = node{text: strings.Clone(text[:shared]), branch: child.branch, children: []node{below}}
		child.summarize()
		t.bytes += child.heapBytes()
	}
	return child
}

// Delete removes the entry with the given text, if there is one.
func (t *Trie) Delete(text string) {
	if _, found := t.Get(text); found {
		t.delete(&t.root, text)
	}
}

func (t *Trie) delete(n *node, text string) {
	t.bytes -= n.heapBytes()
	if len(n.text) == len(text) {
		n.payload, n.length = "", 0
	} else {
		i, _ := n.childFor(text)
		t.delete(&n.children[i], text)
		t.pruneChild(n, i)
	}
	t.bytes += n.heapBytes()
	n.summarize()
}

// pruneChild removes child i of n if the tree no longer needs it.
func (t *Trie) pruneChild(n *node, i int) {
	child := &n.children[i]
	if child.isEntry() || len(child.children) > 1 {
		return
	}
	t.bytes -= child.heapBytes()
	if len(child.children) == 1 {
		child.children[0].branch = child.branch
		*child = child.children[0]
		return
	}
	n.children = slices.Delete(n.children, i, i+1)
	if len(n.children) <= cap(n.children)/4 {
		n.children = append([]node(nil), n.children...)
	}
}

// Rank returns the number of entries whose texts are less than the given one.
func (t *Trie) Rank(text string) (rank int) {
	for n := &t.root; n.text < text; {
		if !strings.HasPrefix(text, n.text) {
			return rank + int(n.count)
		}
		if n.isEntry() {
			rank++
		}
		i, found := n.childFor(text)
		for _, before := range n.children[:i] {
			rank += int(before.count)
		}
		if !found {
			break
		}
		n = &n.children[i]
	}
	return rank
}

// From iterates over the entries in order, starting at a rank. t must not change meanwhile.
func (t *Trie) From(rank int) iter.Seq[Entry] {
	return func(yield func(Entry) bool) { t.root.walk(rank, yield) }
}

func (n *node) walk(skip int, yield func(Entry) bool) bool {
	if n.isEntry() {
		if skip <= 0 && !yield(n.entry()) {
			return false
		}
		skip--
	}
	for i := range n.children {
		child := &n.children[i]
		if skip < int(child.count) && !child.walk(skip, yield) {
			return false
		}
		skip -= int(child.count)
	}
	return true
}
