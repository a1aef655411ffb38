package glob

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/troupedb/troupe/bench/redistest"
)

func TestMatch(t *testing.T) {
	for _, c := range []struct {
		pattern, s string
		nocase     bool
		want       bool
	}{
		{"", "", false, true},
		{"", "a", false, false},
		{"*", "", false, false}, // Redis does not try a pattern against an empty string
		{"**", "", false, false},
		{"*", "a", false, true},
		{"a*", "a", false, true},
		{"a**", "a", false, true},
		{"*a", "a", false, true},
		{"a?", "a", false, false},
		{"a*?", "a", false, false},
		{"h?llo", "hello", false, true},
		{"h*llo", "heeeello", false, true},
		{"*b*c", "abcbcd", false, false},
		{"*b*c", "abcbc", false, true},
		{"h[ae]llo", "hallo", false, true},
		{"h[^e]llo", "hello", false, false},
		{"h[^e]llo", "hallo", false, true},
		{"h[a-b]llo", "hbllo", false, true},
		{"h[b-a]llo", "hbllo", false, true},
		{`h\?llo`, "h?llo", false, true},
		{`h\?llo`, "hello", false, false},
		{`\`, `\`, false, true},
		{`a\`, `a\`, false, true},
		{`\\`, `\`, false, true},
		{"[", "[", false, false},
		{"[^", "x", false, true},
		{"[a", "a", false, true},
		{"[a", "b", false, false},
		{"[a*", "*", false, true},
		{"[]", "]", false, false},
		{"[]a]", "a]", false, false},
		{"[^]", "x", false, true},
		{"[a-]", "]", false, true}, // an unterminated class with the range from ] to a
		{"[a-]", "_", false, true},
		{"[a-]", "-", false, false},
		{"[-a]", "-", false, true},
		{"[a-", "-", false, true},
		{`[\]]`, "]", false, true},
		{`[\`, `\`, false, true},
		{`[\A]`, "a", true, false}, // escaped bytes are not case-folded
		{`[A]`, "a", true, true},
		{`\A`, "a", true, true},
		{"[A-C]", "b", true, true},
		{"[Z-a]", "b", true, false}, // folds to z-a, an empty range
		{"HeLLo", "hEllO", true, true},
		{"HeLLo", "hEllO", false, false},
		{"[\x80-\xff]", "\x90", false, true},
		{"[a-\xff]", "b", false, false}, // bytes compare as signed, so \xff is below a
		{"[a-\xff]", "A", false, true},
		{"a\x00b", "a\x00b", false, true},
	} {
		if got := Match([]byte(c.pattern), []byte(c.s), c.nocase); got != c.want {
			t.Errorf("Match(%q, %q, %v) = %v", c.pattern, c.s, c.nocase, got)
		}
	}
}

// TestLongSegmentsStayCheap uses patterns for which a naive search would need billions of steps.
func TestLongSegmentsStayCheap(t *testing.T) {
	s := bytes.Repeat([]byte("a"), 4<<20)
	for _, segment := range []string{strings.Repeat("a", 500), strings.Repeat("a?", 250), strings.Repeat("[^b]", 125)} {
		for _, pattern := range []string{"*" + segment + "b", "*" + segment + "b*"} {
			if Match([]byte(pattern), s, false) || !Match([]byte(pattern), append(s[:1000:1000], 'b'), false) {
				t.Errorf("wrong result for %.20q", pattern)
			}
		}
	}
}

func TestByteSetAgreesWithMatchOne(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		pattern, nocase := []byte(oddPatterns().Draw(t, "pattern")), rapid.Bool().Draw(t, "nocase")
		for p := range pattern {
			set, next := elementSet(pattern, p, nocase)
			for c := range 256 {
				wantNext, want := matchOne(pattern, p, byte(c), nocase)
				if got := set[c/64]>>(c%64)&1 == 1; got != want || next != wantNext {
					t.Fatalf("element %d, byte %d: got %v and %d, want %v and %d", p, c, got, next, want, wantNext)
				}
			}
		}
	})
}

func TestBitParallelSearchFindsLeftmostMatch(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		run := strings.Repeat("a", rapid.IntRange(0, 500).Draw(t, "run"))
		ends := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "?", "[^a]", "[A-B]"}), 1, 4).Draw(t, "ends")
		segment, n := []byte(ends[0]+run+strings.Join(ends[1:], "")), len(run)+len(ends)
		s := []byte(
			strings.Join(rapid.SliceOfN(rapid.SampledFrom([]string{run, "a", "b", "B"}), 0, 9).Draw(t, "s"), ""))
		nocase, want := rapid.Bool().Draw(t, "nocase"), -1
		for i := len(s) - n; i >= 0; i-- {
			if _, _, ok := matchSegment(segment, s[i:], nocase); ok {
				want = i + n
			}
		}
		if a, b := shiftAnd(segment, n, s, nocase), search(segment, n, s, nocase); a != want || b != want {
			t.Fatalf("got %d and %d, want %d", a, b, want)
		}
	})
}

func TestTooComplex(t *testing.T) {
	for pattern, want := range map[string]bool{
		strings.Repeat("a", 5000) + "*": false, strings.Repeat("*?", 5000): false, "*" + strings.Repeat("a", 513): true,
		strings.Repeat("[abc]", 103): true, strings.Repeat("***a", 257): true,
	} {
		if TooComplex([]byte(pattern)) != want {
			t.Errorf("TooComplex(%.20q): want %v", pattern, want)
		}
	}
}

// TestManyStarsStayCheap uses patterns that would take exponential time if every star backtracked.
func TestManyStarsStayCheap(t *testing.T) {
	s := bytes.Repeat([]byte("a"), 5_000)
	if Match([]byte(strings.Repeat("a*", 500)+"b"), s, false) {
		t.Error("a pattern that ends in b matched a string without one")
	}
	if !Match([]byte(strings.Repeat("*a", 500)), s, false) {
		t.Error("a pattern with 500 stars did not match")
	}
}

// backtrack is the reference implementation, which tries every possible length for each star. The empty string is a
// special case, because Redis needs at least one byte of input before it tries a pattern.
func backtrack(p, s []byte, nocase bool) bool {
	if len(s) == 0 {
		return len(p) == 0
	}
	var match func(p, s []byte) bool
	match = func(p, s []byte) bool {
		switch {
		case len(p) == 0:
			return len(s) == 0
		case p[0] == '*':
			return match(p[1:], s) || len(s) > 0 && match(p, s[1:])
		case len(s) == 0:
			return false
		}
		next, ok := matchOne(p, 0, s[0], nocase)
		return ok && match(p[next:], s[1:])
	}
	return match(p, s)
}

func TestMatchAgainstBacktracking(t *testing.T) {
	patterns := rapid.StringMatching(`(\*|\?|a|b|A|\[ab\]|\[\^a\]|\\\*){0,8}`)
	strs := rapid.StringMatching(`[abA*]{0,10}`)
	rapid.Check(t, func(t *rapid.T) {
		p, s := []byte(patterns.Draw(t, "pattern")), []byte(strs.Draw(t, "s"))
		nocase := rapid.Bool().Draw(t, "nocase")
		if got, want := Match(p, s, nocase), backtrack(p, s, nocase); got != want {
			t.Fatalf("Match(%q, %q, %v) = %v", p, s, nocase, got)
		}
	})
}

func TestLiteralPrefix(t *testing.T) {
	for _, c := range []struct {
		pattern, prefix string
		exact           bool
	}{
		{"", "", true}, {"user:1", "user:1", true}, {"user:*", "user:", false}, {"*", "", false},
		{"a?b", "a", false}, {"a[b]", "a", false}, {`a\*`, "a", false}, {"a]^-", "a]^-", true},
	} {
		prefix, exact := LiteralPrefix([]byte(c.pattern))
		if string(prefix) != c.prefix || exact != c.exact {
			t.Errorf("LiteralPrefix(%q) = %q, %v", c.pattern, prefix, exact)
		}
	}
}

func TestLiteralPrefixAgreesWithMatch(t *testing.T) {
	patterns := rapid.StringMatching(`[ab]{0,3}[ab*?\[\]^\\]{0,4}`)
	strs := rapid.StringMatching(`[ab]{0,6}`)
	rapid.Check(t, func(t *rapid.T) {
		p, s := []byte(patterns.Draw(t, "pattern")), []byte(strs.Draw(t, "s"))
		prefix, exact := LiteralPrefix(p)
		if !Match(p, s, false) {
			if exact && bytes.Equal(p, s) {
				t.Fatalf("exact %q does not match itself", p)
			}
			return
		}
		if !bytes.HasPrefix(s, prefix) || exact && !bytes.Equal(p, s) {
			t.Fatalf("%q matches %q, prefix %q, exact %v", s, p, prefix, exact)
		}
	})
}

// oddPatterns generates patterns with many special characters.
func oddPatterns() *rapid.Generator[string] {
	return rapid.OneOf(
		rapid.StringMatching(`[abcAZ*?\[\]^\-\\]{1,10}`),
		rapid.StringMatching(`(a|b|\*|\?|\[[abc\-]{0,4}\]|\[\^[abc\-]{0,4}\]|\\[ab*]){1,6}`),
		rapid.StringMatching(`[a-c]?\[\^?[a-c\]\\\-A-C]{0,6}`),
		rapid.Custom(func(t *rapid.T) string {
			return string(rapid.SliceOfN(rapid.SampledFrom([]byte("a*[]^-\\\x00\x7f\x80\xff")), 1, 8).Draw(t, "bytes"))
		}),
	)
}

func TestMatchAgainstRedisKeys(t *testing.T) {
	conn := redistest.Dial(t, redistest.Start8(t))
	keys := []string{
		"", "a", "b", "ab", "ba", "abc", "acb", "aab", "A", "Ab", "Z", "-", "^", "]", "[", "\\", "*", "a*", "a-", "[a",
		"[]", "a]", "_",
		"abcabcabc", "aaaaaaaaaa", "\x00", "a\x00", "\x80", "\xff", "\x7f", "\xffa", "b\\*", "c^-]",
	}
	for _, k := range keys {
		conn.Send([]string{"SET", k, "v"})
		conn.Read()
	}
	const batch = 100
	for seed := range 40 {
		patterns := rapid.SliceOfN(oddPatterns(), batch, batch).Example(seed)
		for _, p := range patterns {
			conn.Send([]string{"KEYS", p})
		}
		for _, p := range patterns {
			got := matching(keys, p, false)
			if p == "*" {
				got = slices.Sorted(slices.Values(keys)) // KEYS treats a lone star as matching every key
			}
			if want := slices.Sorted(slices.Values(readStrings(conn))); !slices.Equal(got, want) {
				t.Errorf("%q matches %q, but in Redis it matches %q", p, got, want)
			}
		}
	}
}

func TestMatchNoCaseAgainstRedisCommandList(t *testing.T) {
	conn := redistest.Dial(t, redistest.Start8(t))
	conn.Send([]string{"COMMAND", "LIST"})
	names := readStrings(conn)
	gen := rapid.StringMatching(
		`(\*|\?|[A-Ea-e]|S|[gG][eE]|\[[A-Za-z\-]{1,4}\]|\[\^[A-Ga-g\-]{1,3}\]|\\[sS]|\[\\[gG]\]?){1,5}\*?`)
	for seed := range 400 {
		p := gen.Example(seed)
		conn.Send([]string{"COMMAND", "LIST", "FILTERBY", "PATTERN", p})
		if got, want :=
			matching(names, p, true), slices.Sorted(slices.Values(readStrings(conn))); !slices.Equal(got, want) {
			t.Errorf("%q matches %q, but in Redis it matches %q", p, got, want)
		}
	}
}

func matching(candidates []string, pattern string, nocase bool) []string {
	var got []string
	for _, s := range candidates {
		if Match([]byte(pattern), []byte(s), nocase) {
			got = append(got, s)
		}
	}
	return slices.Sorted(slices.Values(got))
}

func FuzzMatch(f *testing.F) {
	for _, p := range []string{"*", "a*b", "[^a-z]", "[", `\`, "[a-", `[\]`, "***?[^"} {
		f.Add([]byte(p), []byte("abc"), false)
	}
	f.Fuzz(func(t *testing.T, p, s []byte, nocase bool) {
		if len(p) > 24 || len(s) > 12 { // backtrack takes exponential time
			Match(p, s, nocase)
			return
		}
		if got, want := Match(p, s, nocase), backtrack(p, s, nocase); got != want {
			t.Fatalf("Match(%q, %q, %v) = %v, want %v", p, s, nocase, got, want)
		}
	})
}

func BenchmarkMatch(b *testing.B) {
	for _, c := range [][2]string{
		{"user:*", "user:1234567"}, {"*:12[0-9]*", "user:1234567"}, {"*foo*", "user:1234567890123"},
	} {
		p, s := []byte(c[0]), []byte(c[1])
		b.Run(c[0], func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				Match(p, s, false)
			}
		})
	}
}

// readStrings reads an array of strings.
func readStrings(c *redistest.Conn) (all []string) {
	for _, elem := range c.Read().Elems {
		all = append(all, string(elem.Text))
	}
	return all
}
