package highlight

import (
	"cmp"
	"unicode/utf8"

	"github.com/troupedb/troupe/shard/search/text"
	"github.com/troupedb/troupe/shard/search/work"
)

// These numbers reproduce the summaries of RediSearch 8.0.2.
const (
	// maxDistance is the most words by which a match can follow another in the same fragment.
	maxDistance = 8
	// bytesPerWord converts the option LEN to bytes.
	bytesPerWord = 6
)

// fragment is a run of matches that are near each other.
type fragment struct {
	matches []match
	score   int // the sum of the rarities of its distinct terms
}

func (g *fragment) start() int { return g.matches[0].start }
func (g *fragment) end() int   { return g.matches[len(g.matches)-1].end }

// otherWords returns the number of words between the matches.
func (g *fragment) otherWords() int {
	return g.matches[len(g.matches)-1].Number - g.matches[0].Number + 1 - len(g.matches)
}

// writeSummary writes the best fragments in the order of the text, each with its context.
func (f *Formatter) writeSummary() {
	f.findFragments()
	if len(f.fragments) > f.summary.fragments {
		f.sortFragments(func(a, b fragment) (int, int) { return cmp.Or(b.score-a.score, a.start()-b.start()), 1 })
		f.fragments = f.fragments[:f.summary.fragments]
		f.sortFragments(func(a, b fragment) (int, int) { return a.start() - b.start(), 1 })
	}
	for i := 0; i < len(f.fragments) && f.err == nil; i++ {
		start, end := f.context(i)
		f.write(start, end, f.fragments[i].matches)
		f.insert(f.summary.separator)
	}
}

func (f *Formatter) sortFragments(compare func(a, b fragment) (order, cost int)) {
	if f.err == nil {
		f.err = work.Sort(f.budget, f.fragments, compare)
	}
}

func (f *Formatter) findFragments() {
	f.fragments = f.fragments[:0]
	countedIn := map[int]int{} // the latest fragment with each term, from 1
	for i, first := 0, 0; i < len(f.matches) && f.err == nil; i++ {
		m := &f.matches[i]
		if i == 0 || m.Number-f.matches[i-1].Number > maxDistance {
			f.fragments, first = append(f.fragments, fragment{}), i
		}
		g := &f.fragments[len(f.fragments)-1]
		g.matches = f.matches[first : i+1]
		if countedIn[m.Term] != len(f.fragments) {
			countedIn[m.Term], g.score = len(f.fragments), g.score+m.Rarity
		}
		f.spend(0)
	}
}

// context returns the range to show for a fragment, which stops short of the neighboring ones. It drops the outermost
// word on each side, which may be incomplete. As in Redis, it does so even at the ends of the value.
func (f *Formatter) context(i int) (start, end int) {
	g := &f.fragments[i]
	spare := f.summary.words - g.otherWords()
	if spare <= 0 {
		return g.start(), g.end()
	}
	margin := spare / 2 * bytesPerWord
	first, last := max(g.start()-margin, 0), min(g.end()+margin, len(f.value)-1)
	if i > 0 {
		first = max(first, f.fragments[i-1].end())
	}
	if i+1 < len(f.fragments) {
		last = min(last, f.fragments[i+1].start())
	}
	f.spend(last - first)
	for _, skipsSeparators := range [...]bool{false, true} {
		for first < g.start() && text.IsSeparator(f.value[first]) == skipsSeparators {
			first++
		}
		for last > g.end() && text.IsSeparator(f.value[last]) == skipsSeparators {
			last--
		}
	}
	return first, last + 1
}

// writeBeginning summarizes a value without matches. It cuts a long one at a separator, or else between characters.
func (f *Formatter) writeBeginning() {
	end := (f.summary.fragments*f.summary.words + 1) * bytesPerWord
	if end >= len(f.value) {
		f.copy(0, len(f.value))
		return
	}
	for lowest := end - utf8.UTFMax; end > lowest && !utf8.RuneStart(f.value[end]); {
		end--
	}
	f.copy(0, end)
	for i := len(f.out) - 1; i > 0; i-- {
		if text.IsSeparator(f.out[i]) {
			f.out = f.out[:i]
			return
		}
	}
}
