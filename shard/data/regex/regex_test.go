package regex

import (
	"bytes"
	"errors"
	"math"
	"math/rand/v2"
	"regexp"
	"testing"

	"pgregory.net/rapid"
)

func mustCompile(t rapid.TB, pattern string, nocase bool) *Regexp {
	budget := math.MaxInt
	re, err := Compile([]byte(pattern), nocase, &budget)
	if err != nil {
		t.Fatalf("%q: %v", pattern, err)
	}
	return re
}

// commonPattern generates patterns that mean the same in the standard library's dialect.
func commonPattern(depth int) *rapid.Generator[string] {
	return rapid.Custom(func(t *rapid.T) (pattern string) {
		for range rapid.IntRange(1, 4).Draw(t, "pieces") {
			atom := rapid.SampledFrom([]string{"a", "b", "A", ".", "[^a]", "[a-c ]", `\w`, `\S`, "(^)", "($)"}).Draw(t,
				"atom")
			if depth > 0 && rapid.Bool().Draw(t, "group") {
				atom = "(" + commonPattern(depth-1).Draw(t, "inner") + ")"
			}
			pattern += atom + rapid.SampledFrom([]string{"", "", "*", "+", "?", "{2}", "{1,3}", "{2,}", "|"}).Draw(t,
				"suffix")
		}
		return pattern
	})
}

func TestMatchesStandardLibrary(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		pattern, nocase := commonPattern(2).Draw(t, "pattern"), rapid.Bool().Draw(t, "nocase")
		re, reference := mustCompile(t, pattern, nocase), regexp.MustCompile(pattern)
		if nocase {
			reference = regexp.MustCompile("(?i)" + pattern)
		}
		for _, s := range rapid.SliceOfN(rapid.StringMatching(`[abAB ]{0,8}`), 20, 20).Draw(t, "strings") {
			budget := math.MaxInt
			if got := re.Match([]byte(s), &budget); got != reference.MatchString(s) {
				t.Fatalf("%q on %q: got %v", pattern, s, got)
			}
		}
	})
}

func TestNestedCountsExhaustTheBudget(t *testing.T) {
	for _, pattern := range []string{"((a{255}){255}){255}", "(){255}{255}{255}{255}{255}{255}"} {
		budget := 1 << 20
		if _, err := Compile([]byte(pattern), false, &budget); !errors.Is(err, ErrBudget) {
			t.Errorf("%q: got %v, want ErrBudget", pattern, err)
		}
	}
}

// TestManyStates uses a pattern whose deterministic automaton has millions of states.
func TestManyStates(t *testing.T) {
	re, random := mustCompile(t, "a[ab]{20}c", false), rand.New(rand.NewPCG(1, 1))
	text := make([]byte, 100_000)
	for i := range text {
		text[i] = "ab"[random.IntN(2)]
	}
	for _, b := range []byte("ab") {
		budget := math.MaxInt
		text[len(text)-21] = b
		if got := re.Match(append(text, 'c'), &budget); got != (b == 'a') || re.cacheBytes > 2*maxCacheBytes {
			t.Errorf("with %c: got %v, and a cache of %d bytes", b, got, re.cacheBytes)
		}
	}
	budget := 1000
	re.Match(text, &budget)
	if budget >= 0 || budget < -100 {
		t.Errorf("matching ended with a budget of %d", budget)
	}
}

func TestKnownTransitionsAreFree(t *testing.T) {
	re, budget := mustCompile(t, "(a*)*(a|aa)+b", false), 1000
	if re.Match(bytes.Repeat([]byte("a"), 1<<20), &budget) || budget < 0 {
		t.Errorf("the pattern matched, or used up the budget (%d)", budget)
	}
}

func FuzzMatch(f *testing.F) {
	f.Add(`^(?i:a|\x{41})[^[:digit:]x-z]{1,2}?\b\Q.\E$`, "Ab.")
	f.Fuzz(func(_ *testing.T, pattern, s string) {
		budget := 1 << 20
		if re, err := Compile([]byte(pattern[:min(len(pattern), 2048)]), false, &budget); err == nil {
			re.Match([]byte(s), &budget)
		}
	})
}
