package figures

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
)

// maxLines is how many lines of its log a node remembers.
const maxLines = 1000

// maxLineText is how many bytes of a line's message, and of its attributes, a node remembers.
const maxLineText = 4 << 10

// truncate shortens a text to maxLineText. The result does not share memory with a longer text.
func truncate(text string) string {
	if len(text) <= maxLineText {
		return text
	}
	return text[:maxLineText] + "..."
}

// Line is one line of a node's log.
type Line struct {
	At    int64  `json:"at"` // Unix milliseconds
	Level string `json:"level"`
	Say   string `json:"say"`
	More  string `json:"more"` // name=value, with blanks
}

// Lines is a handler that remembers the latest lines of a log, and hands all on.
type Lines struct {
	slog.Handler
	kept *kept
	with []slog.Attr
}

type kept struct {
	mu    sync.Mutex
	lines []Line
}

// NewLines returns a handler in front of next.
func NewLines(next slog.Handler) *Lines { return &Lines{Handler: next, kept: &kept{}} }

// Handle implements slog.Handler.
func (l *Lines) Handle(ctx context.Context, r slog.Record) error {
	line := Line{At: r.Time.UnixMilli(), Level: r.Level.String(), Say: truncate(r.Message)}
	var more []string
	add := func(a slog.Attr) bool {
		more = append(more, a.String())
		return true
	}
	for _, a := range l.with {
		add(a)
	}
	r.Attrs(add)
	line.More = truncate(strings.Join(more, " "))
	l.kept.mu.Lock()
	if len(l.kept.lines) == maxLines {
		l.kept.lines = slices.Delete(l.kept.lines, 0, maxLines/10)
	}
	l.kept.lines = append(l.kept.lines, line)
	l.kept.mu.Unlock()
	return l.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (l *Lines) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &Lines{l.Handler.WithAttrs(attrs), l.kept, append(slices.Clip(l.with), attrs...)}
}

// WithGroup implements slog.Handler. Names are remembered without their groups.
func (l *Lines) WithGroup(name string) slog.Handler {
	return &Lines{l.Handler.WithGroup(name), l.kept, l.with}
}

// Since returns the lines from a time in Unix milliseconds on; l may be nil.
func (l *Lines) Since(at int64) []Line {
	if l == nil {
		return nil
	}
	l.kept.mu.Lock()
	defer l.kept.mu.Unlock()
	i := slices.IndexFunc(l.kept.lines, func(line Line) bool { return line.At >= at })
	if i < 0 {
		return nil
	}
	return slices.Clone(l.kept.lines[i:])
}
