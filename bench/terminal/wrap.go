package terminal

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// unbreakable matches a word. A suggested command counts as one word, because it could not be pasted into a shell if it
// were split across lines.
var unbreakable = regexp.MustCompile("(?:`(?:troupe|redis-cli|\\S*/troupe|go run) [^`]*`|\\S)+")

// Wrap breaks text between words into lines of at most width characters. Every line after the first starts with indent.
func Wrap(text string, width int, indent string) string {
	var b strings.Builder
	column := 0
	for i, word := range unbreakable.FindAllString(text, -1) {
		word = strings.ReplaceAll(word, "\n", " ")
		n := utf8.RuneCountInString(word)
		switch {
		case i == 0:
		case column+1+n > width:
			b.WriteString("\n" + indent)
			column = utf8.RuneCountInString(indent)
		default:
			b.WriteByte(' ')
			column++
		}
		b.WriteString(word)
		column += n
	}
	return b.String()
}
