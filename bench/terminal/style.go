package terminal

import (
	"io"
	"os"
)

// Style colors text. Its colors are readable on both light and dark backgrounds, and callers must never convey meaning
// by color alone. The zero Style leaves text unchanged.
type Style struct{ enabled bool }

// StyleOf returns the style for output to w. Colors are enabled for a terminal, unless NO_COLOR is set
// (https://no-color.org) or TERM is dumb.
func StyleOf(w io.Writer) Style {
	return Style{enabled: os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb" && IsTerminal(w)}
}

// Good formats text that reports a healthy state.
func (s Style) Good(text string) string { return s.colorize("32", text) }

// Bad formats text that needs immediate attention.
func (s Style) Bad(text string) string { return s.colorize("1;31", text) }

// Warn formats a warning. It uses magenta, because yellow is unreadable on a white background.
func (s Style) Warn(text string) string { return s.colorize("35", text) }

// Bold emphasizes text, such as a heading or a command to type.
func (s Style) Bold(text string) string { return s.colorize("1", text) }

func (s Style) colorize(code, text string) string {
	if !s.enabled || text == "" {
		return text
	}
	return "\x1b[" + code + "m" + text + "\x1b[0m"
}
