package text

import (
	"slices"
	"strings"
	"testing"
)

func TestAppendWord(t *testing.T) {
	for input, want := range map[string][]string{
		" ,.":                    nil,
		"Hello, wide-WORLD_2!":   {"hello", "wide", "world_2"},
		`e\-mail a\ b c\\ \d e\`: {"e-mail", "a b", `c\`, "d", "e"},
		"ÄRGER Straße A\xffB":    {"ärger", "straße", "a\xffb"},
	} {
		var got []string
		for word, rest := AppendWord(nil, []byte(input)); len(word) > 0; word, rest = AppendWord(nil, rest) {
			got = append(got, string(word))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", input, got, want)
		}
	}
}

// FuzzStem checks that no stemmer panics.
func FuzzStem(f *testing.F) {
	for word := range strings.FieldsSeq("running häuser книгами والكتاب மரங்கள் kitaplarımız \x80a\xffing\xc3") {
		f.Add(word)
	}
	f.Fuzz(func(_ *testing.T, word string) {
		for _, stemmer := range stemmers {
			stemmer.Stem(word)
		}
	})
}

func TestRussianStemsIgnoreDots(t *testing.T) {
	for _, word := range []string{"ёлка", "ёлки", "елка"} {
		if stem := StemmerFor("russian").Stem(word); stem != "елк" {
			t.Errorf("the stem of %s is %s", word, stem)
		}
	}
}
