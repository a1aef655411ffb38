// Package text splits text into words, and normalizes and stems them, by the rules of Redis's search module.
package text

import (
	"strings"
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
