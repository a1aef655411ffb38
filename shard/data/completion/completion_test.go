package completion

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode"
)

type stepLimit int

func (limit stepLimit) ExceedsBudget(steps int) bool { return steps > int(limit) }

func fold(text string) (runes []rune) {
	for text != "" {
		r, size := foldFirst(text)
		runes, text = append(runes, r), text[size:]
	}
	return runes
}

// begins reports whether text begins with prefix after at most the given number of edits.
func begins(text, prefix []rune, edits int) bool {
	if edits < 0 || len(text) == 0 || len(prefix) == 0 {
		return len(prefix) <= edits
	}
	return text[0] == prefix[0] && begins(text[1:], prefix[1:], edits) || begins(text[1:], prefix, edits-1) ||
		begins(text, prefix[1:], edits-1) || begins(text[1:], prefix[1:], edits-1)
}

// scan answers a query by scoring each of the sorted entries.
func scan(all []Entry, q Query) (found []Entry) {
	for _, e := range all {
		text, prefix := fold(e.Text), fold(q.Prefix)
		if slices.Equal(text, prefix) && !strings.ContainsFunc(e.Text, unicode.IsUpper) {
			e.Score = exactScore
		}
		gap, isEdited := len(text)-len(q.Prefix), !begins(text, prefix, 0)
		if !isEdited || q.Fuzzy && begins(text, prefix, 1) {
			found = append(found, Entry{e.Text, e.Payload, weigh(e.Score, max(gap, -gap), isEdited)})
		}
	}
	slices.SortStableFunc(found, func(a, b Entry) int { return cmp.Compare(b.Score, a.Score) })
	return found[:min(len(found), q.Max)]
}

// checkNode checks the invariants below n, and returns the memory of its subtree.
func checkNode(t *testing.T, n node) int64 {
	bytes := n.heapBytes()
	for _, child := range n.children {
		want := child
		want.summarize()
		if !child.isEntry() && len(child.children) < 2 || child.count != want.count ||
			child.maxScore != want.maxScore || child.minLength != want.minLength {
			t.Fatalf("invalid node %+v", child)
		}
		bytes += checkNode(t, child)
	}
	return bytes
}

func checkTrie(t *testing.T, trie *Trie, model map[string]Entry, q Query) {
	texts, all := slices.Sorted(maps.Keys(model)), []Entry(nil)
	for _, text := range texts {
		all = append(all, model[text])
	}
	rank, _ := slices.BinarySearch(texts, q.Prefix)
	if got := slices.Collect(trie.From(trie.Rank(q.Prefix))); !slices.Equal(got, all[rank:]) {
		t.Fatalf("from %q:\n got %v\nwant %v", q.Prefix, got, all[rank:])
	}
	if got, _ := trie.Get(q.Prefix); got != model[q.Prefix] || trie.Len() != len(all) {
		t.Fatalf("got %v for %q, and %d of %d entries", got, q.Prefix, trie.Len(), len(all))
	}
	if want := checkNode(t, trie.root); trie.MemBytes() != want {
		t.Fatalf("counted %d bytes, want %d", trie.MemBytes(), want)
	}
	if got, _ := new(Searcher).Search(trie, q, stepLimit(math.MaxInt)); !slices.Equal(got, scan(all, q)) {
		t.Fatalf("%#v:\n got %#v\nwant %#v", q, got, scan(all, q))
	}
}

// FuzzTrie compares a Trie with a map. Its texts and prefixes are random sequences of the given pieces.
func FuzzTrie(f *testing.F) {
	for seed, pieces := range []string{"a b", "a A b cd", "é É è ß s 😀 😁", "\xe4 \xb8 \xad 中 \x00 \xff"} {
		f.Add(uint64(seed), pieces)
	}
	f.Fuzz(func(t *testing.T, seed uint64, list string) {
		r, pieces := rand.New(rand.NewPCG(seed, 0)), strings.Split(list[:min(len(list), 40)], " ")
		random := func() (text string) {
			for range r.IntN(6) {
				text += pieces[r.IntN(len(pieces))]
			}
			return text
		}
		trie, model := &Trie{}, map[string]Entry{}
		for range 300 {
			e := Entry{random(), random(), float32(r.IntN(9) - 3)}
			if r.IntN(3) > 0 && ValidText([]byte(e.Text)) {
				trie.Set(e)
				model[e.Text] = e
			} else {
				trie.Delete(e.Text)
				delete(model, e.Text)
			}
			checkTrie(t, trie, model, Query{random(), r.IntN(2) == 0, 1 << r.IntN(8)})
		}
		for text := range model {
			trie.Delete(text)
		}
		if trie.MemBytes() != 0 {
			t.Errorf("an empty trie has %d bytes", trie.MemBytes())
		}
	})
}

func TestShortPrefixesTakeFewSteps(t *testing.T) {
	const entries, limit = 20_000, stepLimit(1000)
	for name, score := range map[string]func(int) int{
		"equal": func(int) int { return 1 }, "rising": func(i int) int { return i },
		"scattered": func(i int) int { return i * 7919 % entries },
	} {
		trie, s := &Trie{}, &Searcher{}
		for i := range entries {
			trie.Set(Entry{Text: fmt.Sprint("a", entries+i), Score: float32(score(i))})
		}
		for _, q := range []Query{{"", false, 5}, {"a", false, 5}, {"b2", true, 5}, {"a", false, entries}} {
			if _, ok := s.Search(trie, q, limit); ok != (q.Max < entries) || s.steps > 2*int(limit) {
				t.Errorf("%+v took %d steps with %s scores", q, s.steps, name)
			}
			s.Reset()
		}
	}
}
