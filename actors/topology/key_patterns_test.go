package topology_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

func TestKeyPatternsMatch(t *testing.T) {
	patterns, err := topology.NewKeyPatterns("bull:*:", "bull:big:*:", "*::*/", "plain")
	if err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]string{
		"bull:mail:42:lock": "bull:mail:", "bull:mail:": "bull:mail:", "bull::x": "bull::", "bull:mail": "",
		"bull:big:7:x": "bull:big:7:", "bull:big:7": "bull:big:", "a:b::c/d/": "a:b::c/", "plainly": "plain",
		"xbull:mail:": "", "": "",
	} {
		if got := key[:patterns.Match([]byte(key))]; got != want {
			t.Errorf("%q: matched %q, want %q", key, got, want)
		}
	}
	for _, text := range []string{"", "a*", "a**:", "a b", "a?:", "[a]", "{a}", "é", strings.Repeat("a", 129)} {
		if _, err := topology.ParseKeyPattern(text); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}

func TestKeyPatternsEncoding(t *testing.T) {
	var patterns *topology.KeyPatterns
	roundTrip := func() {
		t.Helper()
		if got, err := topology.DecodeKeyPatterns(patterns.Encode()); err != nil || got.Encode() != patterns.Encode() {
			t.Fatalf("%q was decoded as %q: %v", patterns.Encode(), got.Encode(), err)
		}
	}
	roundTrip()
	for i := range topology.MaxKeyPatterns + 1 { // The last change removes the first pattern.
		_, err := patterns.Begin("x:")
		if errors.Is(err, topology.ErrTooManyKeyPatterns) != (i == topology.MaxKeyPatterns) {
			t.Fatalf("with %d patterns: %v", i, err)
		}
		patterns, _ = patterns.Begin(fmt.Sprint(i%topology.MaxKeyPatterns, ":"))
		roundTrip()
		patterns = patterns.Commit()
		roundTrip()
	}
	if patterns.Has("0:") || !patterns.Has("1:") {
		t.Errorf("the patterns are %q", patterns.Encode())
	}
	for _, encoded := range []string{"0", "1", "x", "-2", "2 a*", "2 ", "3 a* b"} {
		if _, err := topology.DecodeKeyPatterns(encoded); err == nil {
			t.Errorf("%q was accepted", encoded)
		}
	}
}
