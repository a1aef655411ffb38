package terminal

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
)

// LogHandler returns a handler that logs to w. It uses a human-readable format if humanReadable is set or w is a
// terminal, and key=value lines otherwise.
func LogHandler(w io.Writer, level slog.Leveler, humanReadable bool) slog.Handler {
	if !humanReadable && !IsTerminal(w) {
		return slog.NewTextHandler(w, &slog.HandlerOptions{Level: level})
	}
	return newLogHandler(w, StyleOf(w), level)
}

func newLogHandler(w io.Writer, style Style, level slog.Leveler) slog.Handler {
	line := &logLine{w: w, style: style}
	return &logHandler{
		slog.NewTextHandler(line, &slog.HandlerOptions{Level: level, ReplaceAttr: dropHeaderAttrs}), line,
	}
}

// logHandler formats the time, level and message itself, and leaves the attributes to the embedded handler.
type logHandler struct {
	slog.Handler
	line *logLine
}

// Handle implements slog.Handler.
func (h *logHandler) Handle(ctx context.Context, r slog.Record) error {
	h.line.mu.Lock()
	defer h.line.mu.Unlock()
	h.line.header = fmt.Sprintf("%s %s %s ", r.Time.Format("15:04:05"), h.line.level(r.Level), r.Message)
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h *logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &logHandler{h.Handler.WithAttrs(attrs), h.line}
}

// WithGroup implements slog.Handler.
func (h *logHandler) WithGroup(name string) slog.Handler {
	return &logHandler{h.Handler.WithGroup(name), h.line}
}

// logLine is a writer that prepends a record's header to its formatted attributes.
type logLine struct {
	mu     sync.Mutex // guards header and the embedded handler's writes
	w      io.Writer
	style  Style
	header string
}

func (l *logLine) Write(attrs []byte) (int, error) {
	if _, err := io.WriteString(l.w, l.header+string(attrs)); err != nil {
		return 0, err
	}
	return len(attrs), nil
}

func (l *logLine) level(level slog.Level) string {
	switch {
	case level >= slog.LevelError:
		return l.style.Bad(level.String())
	case level >= slog.LevelWarn:
		return l.style.Warn(level.String())
	}
	return level.String()
}

// dropHeaderAttrs drops the attributes that Handle formats itself.
func dropHeaderAttrs(groups []string, a slog.Attr) slog.Attr {
	if len(groups) == 0 && (a.Key == slog.TimeKey || a.Key == slog.LevelKey || a.Key == slog.MessageKey) {
		return slog.Attr{}
	}
	return a
}
