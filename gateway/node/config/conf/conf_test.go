package conf

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestErrorsIncludeLineNumber(t *testing.T) {
	t.Chdir(t.TempDir())
	for text, want := range map[string]string{
		"# it's fine\nport '1": "a.conf:2: unbalanced quotes",
		"include a.conf":       "a.conf:1: include: more than",
		"dir x\ninclude b":     "a.conf:2: include: open x/b",
		"include":              "a.conf:1: include: expected exactly one",
	} {
		writeFile(t, "a.conf", text)
		if _, err := Read("a.conf"); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got error %v, want prefix %s", text, err, want)
		}
	}
}

func TestRewrite(t *testing.T) {
	t.Chdir(t.TempDir())
	changes := []Change{{"new", "old", [][]string{{"a b"}}}, {"save", "", [][]string{{"9", "1"}}}}
	for before, want := range map[string]string{
		"# new 0\nOLD 1\nsave 1 1\n x  y\nsave 2 2": "# new 0\nnew \"a b\"\n x  y\nsave 9 1\n",
		"new 1\ninclude *.more\n": "include *.more\n" + rewriteMarker +
			"\nnew \"a b\"\nsave \"\"\nsave 9 1\n",
	} {
		for _, text := range []string{before, want} {
			writeFile(t, "a.conf", text)
			if got, err := Rewrite("a.conf", changes); got != want {
				t.Errorf("rewriting %q: got %q, %v; want %q", text, got, err, want)
			}
		}
	}
}

// FuzzFormat checks that any value is written as a single line and is parsed back unchanged.
func FuzzFormat(f *testing.F) {
	for _, word := range []string{"", `a\`, `\x41 `, "a\nloadmodule x", "\x00\xff'\"", "#", "\u0085"} {
		f.Add(word)
	}
	f.Fuzz(func(t *testing.T, word string) {
		line := formatLine("name", []string{word})
		if d, _ := parseLine(line); strings.Count(line, "\n") != 1 || !slices.Equal(d.Args, []string{word}) {
			t.Errorf("%q was written as %q", word, line)
		}
	})
}
