package stats

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"

	"github.com/troupedb/troupe/actors/clock"
)

// maxLines is the number of log lines that a node retains.
const maxLines = 1000

// maxLineText is the maximum retained size in bytes of a line's message. The same limit applies separately to its
// attributes and to its redacted form.
const maxLineText = 4 << 10

// truncate shortens text to maxLineText bytes. A shortened result is a copy, so it does not keep the original alive.
func truncate(text string) string {
	if len(text) <= maxLineText {
		return text
	}
	return text[:maxLineText] + "..."
}

// LogLine is one line of a node's log.
type LogLine struct {
	At      int64  `json:"at"` // Unix milliseconds
	Level   string `json:"level"`
	Message string `json:"message"`
	Attrs   string `json:"attrs"` // space-separated name=value pairs
	// Redacted holds the message and the attributes without secrets, keys, values or command arguments.
	Redacted string `json:"-"`
}

// LogBuffer is a slog.Handler that retains the most recent lines and forwards every record to another handler.
type LogBuffer struct {
	slog.Handler
	store *lineStore
	attrs []slog.Attr
}

type lineStore struct {
	clock *clock.Clock
	mu    sync.Mutex
	lines []LogLine
}

// NewLogBuffer returns a LogBuffer that passes records to next, and dates the retained lines by c. If next is a
// LogBuffer already, it returns next.
func NewLogBuffer(next slog.Handler, c *clock.Clock) *LogBuffer {
	if existing, ok := next.(*LogBuffer); ok {
		return existing
	}
	return &LogBuffer{Handler: next, store: &lineStore{clock: c}}
}

// Handle implements slog.Handler.
func (l *LogBuffer) Handle(ctx context.Context, r slog.Record) error {
	at := l.store.clock.WallAt(r.Time)
	line := LogLine{At: at.UnixMilli(), Level: r.Level.String(), Message: truncate(r.Message)}
	attrs := slices.AppendSeq(slices.Clip(l.attrs), r.Attrs)
	var pairs []string
	for _, a := range attrs {
		pairs = append(pairs, a.String())
	}
	line.Attrs, line.Redacted = truncate(strings.Join(pairs, " ")), truncate(redactRecord(&r, attrs))
	l.store.mu.Lock()
	if len(l.store.lines) == maxLines {
		l.store.lines = slices.Delete(l.store.lines, 0, maxLines/10)
	}
	l.store.lines = append(l.store.lines, line)
	l.store.mu.Unlock()
	return l.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (l *LogBuffer) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &LogBuffer{l.Handler.WithAttrs(attrs), l.store, append(slices.Clip(l.attrs), attrs...)}
}

// WithGroup implements slog.Handler. Retained attributes omit their group names.
func (l *LogBuffer) WithGroup(name string) slog.Handler {
	return &LogBuffer{l.Handler.WithGroup(name), l.store, l.attrs}
}

// Since returns the lines logged at or after a time in Unix milliseconds. l may be nil.
func (l *LogBuffer) Since(at int64) []LogLine {
	if l == nil {
		return nil
	}
	l.store.mu.Lock()
	defer l.store.mu.Unlock()
	i := slices.IndexFunc(l.store.lines, func(line LogLine) bool { return line.At >= at })
	if i < 0 {
		return nil
	}
	return slices.Clone(l.store.lines[i:])
}
