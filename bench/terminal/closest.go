package terminal

import (
	"slices"
	"strings"
)

// Closest returns the most likely intended candidate for a mistyped word, or "" if none is close. A candidate is close
// if its edit distance is at most a third of the word's length (one edit is always allowed), or if it contains the
// word. The opposite of the word is never suggested.
func Closest(word string, candidates []string) string {
	candidates = slices.DeleteFunc(slices.Clone(candidates), func(c string) bool {
		return negates(word, c) || negates(c, word)
	})
	const minSubstring = 3 // minimum length for a substring match
	bestDistance, best := max(1, len(word)/3)+1, ""
	for _, c := range candidates {
		if d := distance(word, c); d < bestDistance && d < len(word) {
			bestDistance, best = d, c
		}
	}
	for _, c := range candidates {
		if best == "" && len(word) >= minSubstring && strings.Contains(c, word) {
			best = c
		}
	}
	return best
}

// negates reports whether a word in a is b with a negative prefix, such as undrain for drain.
func negates(a, b string) bool {
	return slices.ContainsFunc([]string{"un", "in", "de", "dis", "no", "no-", "non-"}, func(prefix string) bool {
		return strings.Contains("-"+a+"-", "-"+prefix+b+"-")
	})
}

// distance returns the edit distance between a and b, counting a transposition as one edit (optimal string alignment).
func distance(a, b string) int {
	rows := make([][]int, len(a)+1)
	for i := range rows {
		rows[i] = make([]int, len(b)+1)
		rows[i][0] = i
	}
	for j := range rows[0] {
		rows[0][j] = j
	}
	for i := 1; i <= len(a); i++ {
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			rows[i][j] = min(rows[i-1][j]+1, rows[i][j-1]+1, rows[i-1][j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				rows[i][j] = min(rows[i][j], rows[i-2][j-2]+1)
			}
		}
	}
	return rows[len(a)][len(b)]
}
