package completion

import (
	"math"
	"strings"
	"unicode"
)

// The scores were determined from the replies of RediSearch 8.0.2.
const (
	// exactScore replaces the score of an entry that is the prefix itself in lower case.
	exactScore = 1 << 31
	// editFactor is applied to the score of an entry that matches only with an edit.
	editFactor = 1 / (math.E * math.E)
)

// maxRetained limits the elements of each buffer that a Searcher keeps for the next search.
const maxRetained = 2048

// Query selects the entries that begin with Prefix, ignoring case.
type Query struct {
	Prefix string // of at most 255 bytes
	Fuzzy  bool   // allows one inserted, replaced or omitted character
	Max    int    // the number of entries to return
}

// Budget limits the work of a search.
type Budget interface {
	// ExceedsBudget receives the number of steps so far, and reports whether the search must stop.
	ExceedsBudget(steps int) bool
}

// Searcher holds the buffers of a search. The zero value is ready for use.
type Searcher struct {
	pattern
	prefixBytes int
	budget      Budget
	steps       int
	queue       queue
	results     []Entry
}

// Search returns the best matches, with their scores for this query. Equal scores are ordered by text. It visits each
// node at most once, and ok is false if the budget has stopped it. The caller must call Reset after using the results.
func (s *Searcher) Search(t *Trie, q Query, budget Budget) (results []Entry, ok bool) {
	s.fuzzy, s.prefixBytes, s.budget = q.Fuzzy, len(q.Prefix), budget
	for rest := q.Prefix; rest != ""; {
		r, size := foldFirst(rest)
		s.prefix, rest = append(s.prefix, r), rest[size:]
	}
	ok = s.match(&t.root, s.start())
	for ok && len(s.queue) > 0 && len(s.results) < q.Max {
		best := s.queue.pop()
		n := best.node
		if best.isSubtree {
			s.addEntry(n, n.score, best.isEdited)
			s.addChildren(n, best.isEdited)
		} else {
			s.results = append(s.results, Entry{n.text, n.payload, best.score})
		}
		ok = s.spend(1 + len(n.children))
	}
	return s.results, ok
}

// Reset ends a search, and drops all references to its Trie.
func (s *Searcher) Reset() {
	*s = Searcher{pattern: pattern{prefix: s.prefix[:0]}, queue: emptied(s.queue), results: emptied(s.results)}
}

func emptied[T any](buffer []T) []T {
	if cap(buffer) > maxRetained {
		return nil
	}
	clear(buffer)
	return buffer[:0]
}

// spend counts steps, and reports whether the search may continue.
func (s *Searcher) spend(steps int) bool {
	s.steps += steps
	return !s.budget.ExceedsBudget(s.steps)
}

// match queues the parts of a subtree that match, given the state at its parent. It returns the result of spend.
func (s *Searcher) match(n *node, parent state) bool {
	at := s.read(parent, n.text, false)
	s.steps += at.runes - parent.runes
	if at.possible == 0 {
		return true
	}
	if n.isEntry() {
		s.matchEntry(n, s.read(at, n.text, true))
	}
	if s.isFinal(at) {
		s.addChildren(n, !at.has(unedited))
		return s.spend(len(n.children))
	}
	for i := range n.children {
		if !s.match(&n.children[i], at) {
			return false
		}
	}
	return s.spend(1)
}

// matchEntry queues the entry of n if it matches, given the state after its text.
func (s *Searcher) matchEntry(n *node, at state) {
	switch {
	case s.matchesUnedited(at) && at.bytes == len(n.text) && !strings.ContainsFunc(n.text, unicode.IsUpper):
		s.addEntry(n, exactScore, false)
	case s.matchesUnedited(at):
		s.addEntry(n, n.score, false)
	case at.has(completed):
		s.addEntry(n, n.score, true)
	}
}

// addEntry queues the entry of n, if it has one. As in RediSearch, the length of the entry counts characters, whereas
// that of the prefix counts bytes.
func (s *Searcher) addEntry(n *node, score float32, isEdited bool) {
	if n.isEntry() {
		gap := int(n.length) - s.prefixBytes
		s.queue.push(candidate{node: n, score: weigh(score, max(gap, -gap), isEdited)})
	}
}

// addChildren queues the subtrees below n, all of whose entries match.
func (s *Searcher) addChildren(n *node, isEdited bool) {
	for i := range n.children {
		child := &n.children[i]
		gap := max(int(child.minLength)-s.prefixBytes, 0)
		if child.maxScore < 0 { // A negative score rises with the gap.
			gap = maxTextRunes
		}
		s.queue.push(candidate{child, weigh(child.maxScore, gap, isEdited), true, isEdited})
	}
}

// weigh returns the score of a match whose length differs from that of the prefix by gap.
func weigh(score float32, gap int, isEdited bool) float32 {
	if isEdited {
		score = float32(float64(score) * editFactor)
	}
	return float32(float64(score) / math.Sqrt(float64(1+gap)))
}

// candidate is an entry that matches, or a subtree of them. No entry of a subtree ranks before the subtree itself, so
// the entries leave a queue in their final order.
type candidate struct {
	node                *node
	score               float32
	isSubtree, isEdited bool
}

func (c candidate) ranksBefore(other candidate) bool {
	return c.score > other.score || c.score == other.score && c.node.text < other.node.text
}

// queue is a binary heap with the best candidate first. Package container/heap would allocate each element.
type queue []candidate

func (q *queue) push(c candidate) {
	*q = append(*q, c)
	q.siftUp(len(*q)-1, c)
}

// siftUp stores c in the vacant position i or above it.
func (q *queue) siftUp(i int, c candidate) {
	h := *q
	for ; i > 0 && c.ranksBefore(h[(i-1)/2]); i = (i - 1) / 2 {
		h[i] = h[(i-1)/2]
	}
	h[i] = c
}

func (q *queue) pop() candidate {
	h := *q
	best, last, vacant := h[0], len(h)-1, 0
	for child := 1; child < last; child = 2*vacant + 1 {
		if child+1 < last && h[child+1].ranksBefore(h[child]) {
			child++
		}
		h[vacant], vacant = h[child], child
	}
	q.siftUp(vacant, h[last])
	h[last], *q = candidate{}, h[:last]
	return best
}
