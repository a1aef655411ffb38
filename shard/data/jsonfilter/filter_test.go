package jsonfilter

import (
	"errors"
	"strings"
	"testing"
)

// The conformance cases of VSIM compare the language with Redis. These tests cover the differences and the limits.

const movie = `{"title": "A \"B\"", "cast": {"n": "}"}, "year": 1984, "tags": ["x", 2, [3]], "new": false, "by": null}`

func TestMatch(t *testing.T) {
	for expression, want := range map[string]bool{
		`.year > 1980 and not .new`: true, `.year % 100 == 2 * 42`: true, `"x" in .tags && 2 in .tags`: true,
		`3 in .tags`: false, `'"B"' in .title`: true, `.cast or 1`: false, `1 or .missing`: false,
		// Redis refuses these four.
		`!!.year`: true, `(null==.by)`: true, `1e-2 == 0.01`: true, `1e+2-1 == 99`: true,
	} {
		f, err := Compile([]byte(expression))
		if err != nil {
			t.Fatalf("%s: %v", expression, err)
		}
		if got, _ := f.Match([]byte(movie)); got != want {
			t.Errorf("%s is %t, want %t", expression, got, want)
		}
	}
}

func TestMisplacedOperators(t *testing.T) {
	for _, expression := range []string{"1 1 +", "+ 1 1", "1 not in [2]", "0 not", "(1)()", "()", "1)", "(1", ""} {
		var syntax *SyntaxError
		if _, err := Compile([]byte(expression)); !errors.As(err, &syntax) || string(syntax.Near) != expression {
			t.Errorf("%q: got %v, want a syntax error that quotes the expression", expression, err)
		}
	}
}

func TestLimits(t *testing.T) {
	const depth = MaxExpressionBytes/2 - 1
	if _, err := Compile([]byte(strings.Repeat("(", depth) + "1" + strings.Repeat(")", depth))); err != nil {
		t.Errorf("deep nesting: %v", err)
	}
	if _, err := Compile([]byte(strings.Repeat(" ", MaxExpressionBytes) + "1")); !errors.Is(err, ErrTooComplex) {
		t.Errorf("long expression: got %v, want %v", err, ErrTooComplex)
	}
	f, err := Compile([]byte(strings.Repeat("1 in .a or ", 50_000) + "1"))
	if err != nil {
		t.Fatal(err)
	}
	matches, _ := f.Match([]byte(`{"a":[` + strings.Repeat("0,", 50_000) + `0]}`))
	if matches || !errors.Is(f.Err(), ErrTooComplex) {
		t.Errorf("quadratic work: got %t and %v, want %v", matches, f.Err(), ErrTooComplex)
	}
}

func FuzzMatch(f *testing.F) {
	f.Add(`.year ** -2 < 1 || !("x" in .tags) and .title != 'a\'' and 1 in [1, "b",]`, movie)
	f.Fuzz(func(t *testing.T, expression, object string) {
		filter, err := Compile([]byte(expression))
		if err != nil {
			return
		}
		first, _ := filter.Match([]byte(object))
		filter.Match([]byte(movie))
		if again, _ := filter.Match([]byte(object)); again != first && filter.Err() == nil {
			t.Errorf("the result has changed from %t to %t", first, again)
		}
	})
}
