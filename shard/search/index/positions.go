package index

import (
	"cmp"
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/search/query"
)

// positionStack holds the positions of the words that have matched in the current entry. A clause with children opens
// a group on it, in which each matching child is a member.
type positionStack struct {
	positions []int32
	ends      []int     // the end of each member in positions
	lists     [][]int32 // reused by members
}

// group is the start of a group in positions and in ends.
type group struct{ position, member int }

func (p *positionStack) openGroup() group { return group{len(p.positions), len(p.ends)} }

func (p *positionStack) endMember() { p.ends = append(p.ends, len(p.positions)) }

// closeGroup ends the innermost group. If keep is set, its positions become part of a member of the enclosing one.
func (p *positionStack) closeGroup(g group, keep bool) {
	p.ends = p.ends[:g.member]
	if !keep {
		p.positions = p.positions[:g.position]
	}
}

// members returns the sorted positions of each member of the innermost group that has any.
func (s *search) members(g group) [][]int32 {
	s.lists = s.lists[:0]
	start := g.position
	for _, end := range s.ends[g.member:] {
		if list := s.positions[start:end]; len(list) > 0 {
			sortWithin(s, list, cmp.Compare)
			s.lists = append(s.lists, list)
		}
		start = end
	}
	return s.lists
}

// areNear reports whether a position can be chosen from each member with at most slop other words between them.
func (s *search) areNear(g group, slop int, inOrder bool) bool {
	lists := s.members(g)
	if len(lists) < 2 {
		return true
	}
	for s.err == nil {
		s.spend(len(lists))
		if inOrder {
			skipToAscending(lists)
		}
		first, last := 0, int32(0)
		for i, list := range lists {
			if len(list) == 0 {
				return false
			}
			if list[0] < lists[first][0] {
				first = i
			}
			last = max(last, list[0])
		}
		if slop == query.AnySlop || int(last-lists[first][0])+1-len(lists) <= slop {
			return true
		}
		lists[first] = lists[first][1:]
	}
	return false
}

// skipToAscending drops positions until the first of each list is above that of the list before it, or one is empty.
func skipToAscending(lists [][]int32) {
	for i := 1; i < len(lists) && len(lists[i-1]) > 0; i++ {
		skipped, _ := slices.BinarySearch(lists[i], lists[i-1][0]+1)
		lists[i] = lists[i][skipped:]
	}
}

// spread returns the Euclidean norm of the smallest distances between consecutive members, if the scorer uses it. If
// they have no distance, each member after the first counts as 1.
func (s *search) spread(g group) int {
	if !s.scoring.usesSpread {
		return 0
	}
	lists, squares := s.members(g), 0.0
	for i := 1; i < len(lists) && s.err == nil; i++ {
		d := float64(smallestDistance(lists[i-1], lists[i]))
		squares += float64(d * d)
	}
	if squares == 0 {
		return max(len(s.ends)-g.member-1, 0)
	}
	return int(math.Sqrt(squares))
}

// smallestDistance stops at the first pair of positions that are equal or adjacent.
func smallestDistance(a, b []int32) int32 {
	smallest := int32(maxPosition)
	for len(a) > 0 && len(b) > 0 && smallest > 1 {
		if a[0] > b[0] {
			a, b = b, a
		}
		smallest, a = min(smallest, b[0]-a[0]), a[1:]
	}
	return smallest
}
