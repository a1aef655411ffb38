package terminal

import (
	"io"
	"os"
)

// Style paints words. Its few colours are those that can be read on a light and on a
// dark background; a word is never told by its colour alone. The zero Style paints
// nothing.
type Style struct{ enabled bool }

// StyleOf returns the style for what is written to w: colours for a terminal, unless
// NO_COLOR is set (https://no-color.org) or the terminal is a dumb one.
func StyleOf(w io.Writer) Style {
	return Style{enabled: os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb" && IsTerminal(w)}
}

// Good is for what is well.
func (s Style) Good(text string) string { return s.colorize("32", text) }

// Bad is for what needs somebody now.
func (s Style) Bad(text string) string { return s.colorize("1;31", text) }

// Warn is for what is to be known, and is no harm yet. Yellow cannot be read on white.
func (s Style) Warn(text string) string { return s.colorize("35", text) }

// Strong is for what is looked for first: a command to type, a heading.
func (s Style) Bold(text string) string { return s.colorize("1", text) }

func (s Style) colorize(code, text string) string {
	if !s.enabled || text == "" {
		return text
	}
	return "\x1b[" + code + "m" + text + "\x1b[0m"
}
