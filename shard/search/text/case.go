// Package text splits text into words, and normalizes and stems them, by the rules of Redis's search module.
package text

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
)

// Fold removes differences of case from a sortable value.
func Fold(s string) string {
	if isASCII(s) {
		return strings.ToLower(s)
	}
	return cases.Fold().String(s)
}

func isASCII(s string) bool {
	for i := range len(s) {
		if s[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

// Lower returns a word or a tag in lower case. Unlike strings.ToLower, it keeps bytes that are not valid UTF-8.
func Lower(s string) string {
	if isASCII(s) {
		return strings.ToLower(s)
	}
	lower := make([]byte, 0, len(s))
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		if r == utf8.RuneError {
			lower = append(lower, s[:size]...)
		} else {
			lower = utf8.AppendRune(lower, unicode.ToLower(r))
		}
		s = s[size:]
	}
	return string(lower)
}
