package text

import (
	"sort"
	"unicode/utf8"
)

// separators marks the bytes that end a word of a document, unless a backslash precedes them.
var separators = func() (set [256]bool) {
	for _, c := range []byte(" \t,./(){}[]:;~!@#$%^&*-=+|'`\"<>?") {
		set[c] = true
	}
	return set
}()

// AppendWord appends the first word of s in lower case, without its escapes and control characters. It also returns
// what follows the word. If s has no word, it appends nothing.
func AppendWord(dst, s []byte) (word, rest []byte) {
	start, escaped, highBits := len(dst), false, byte(0)
	for i, c := range s {
		if separators[c] && !escaped && len(dst) > start {
			rest = s[i+1:]
			break
		}
		switch {
		case 'A' <= c && c <= 'Z':
			dst = append(dst, c+'a'-'A')
		case isControl(c), !escaped && (separators[c] || c == '\\'):
		default:
			dst = append(dst, c)
		}
		escaped = c == '\\' && !escaped
		highBits |= c
	}
	if highBits >= utf8.RuneSelf {
		dst = append(dst[:start], Lower(string(dst[start:]))...)
	}
	return dst, rest
}

// NextWord is like AppendWord for s[from:], but returns the bounds of the word in s. They are valid only if there is a
// word.
func NextWord(dst, s []byte, from int) (word []byte, start, end int) {
	start, end = from, len(s)
	for start < end && (separators[s[start]] || isControl(s[start])) {
		start++
	}
	word, rest := AppendWord(dst, s[start:])
	if rest != nil {
		end -= len(rest) + 1
	}
	for end > start+1 && isControl(s[end-1]) && s[end-2] != '\\' {
		end--
	}
	return word, start, end
}

// IsSeparator reports whether c ends a word, unless it is escaped.
func IsSeparator(c byte) bool { return separators[c] }

func isControl(c byte) bool { return c < ' ' || c == 0x7f }

// IsStopWord reports whether a lower-case word is in a sorted list. A nil list stands for the default one.
func IsStopWord(list []string, word []byte) bool {
	if list != nil {
		i := sort.Search(len(list), func(i int) bool { return list[i] >= string(word) })
		return i < len(list) && list[i] == string(word)
	}
	switch string(word) {
	case "a", "an", "and", "are", "as", "at", "be", "but", "by", "for", "if", "in", "into", "is", "it", "no", "not",
		"of", "on", "or", "such", "that", "the", "their", "then", "there", "these", "they", "this", "to", "was", "will",
		"with":
		return true
	}
	return false
}
