package stats

import (
	_ "embed" // for phraseList
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
)

// An error reaches a status as plain text, often from another node. To tell its fixed parts from the keys and URLs that
// it may quote, RedactMessage looks for the phrases that occur in Troupe's source code.

// phraseList has one phrase per line. TestPhrasesAreCurrent in bench/lint generates it.
//
//go:embed phrases.txt
var phraseList string

// maxErrno is above the highest error number of the supported operating systems.
const maxErrno = 150

// phrases returns the known phrases by their first word, longest first.
var phrases = sync.OnceValue(func() map[string][]string {
	all := strings.Split(phraseList, "\n")
	for errno := range syscall.Errno(maxErrno) {
		all = append(all, errno.Error())
	}
	for _, err := range shownErrors {
		all = append(all, err.Error())
	}
	slices.SortFunc(all, func(a, b string) int { return len(b) - len(a) })
	byWord := map[string][]string{}
	for _, phrase := range all {
		if word, _, ok := strings.Cut(phrase, " "); ok {
			byWord[word] = append(byWord[word], phrase)
		}
	}
	return byWord
})

// separators holds the characters that can stand between a phrase and a variable part of a message.
const separators = " .,:;()"

// RedactMessage keeps the fixed phrases of an error message, and replaces each stretch of other text with HiddenValue.
func RedactMessage(text string) string {
	var out strings.Builder
	gap, hiding := "", false // gap holds the separators before text.
	for text != "" {
		n, fixed := nextPart(text)
		if fixed {
			out.WriteString(gap + text[:n])
		} else if !hiding {
			out.WriteString(gap + HiddenValue)
		}
		rest := strings.TrimLeft(text[n:], separators)
		gap, text, hiding = text[n:len(text)-len(rest)], rest, !fixed
	}
	if strings.Count(out.String(), "(") > strings.Count(out.String(), ")") {
		out.WriteString(")")
	}
	return out.String()
}

// nextPart returns the length of the phrase, the quoted string or the word with which text begins.
func nextPart(text string) (n int, isPhrase bool) {
	word, _, _ := strings.Cut(text, " ")
	for _, phrase := range phrases()[word] {
		if rest, ok := strings.CutPrefix(text, phrase); ok && (rest == "" || strings.Contains(separators, rest[:1])) {
			return len(phrase), true
		}
	}
	if quoted, err := strconv.QuotedPrefix(text); err == nil {
		return len(quoted), false
	}
	return len(strings.TrimRight(word, separators)), false
}
