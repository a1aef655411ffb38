package suggest

import (
	"context"
	"log/slog"
)

// LogHandler returns a handler that adds connection options to the suggested commands in each record, and then forwards
// the record to next. It calls target only for records that mention a command.
func LogHandler(next slog.Handler, target func() Target) slog.Handler {
	return &logHandler{next, target}
}

type logHandler struct {
	slog.Handler
	target func() Target
}

func (h *logHandler) Handle(ctx context.Context, r slog.Record) error {
	completed := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	if Mentions(r.Message) {
		completed.Message = h.target().Complete(r.Message)
	}
	r.Attrs(func(a slog.Attr) bool {
		if text := a.Value.String(); Mentions(text) {
			a = slog.String(a.Key, h.target().Complete(text))
		}
		completed.AddAttrs(a)
		return true
	})
	return h.Handler.Handle(ctx, completed)
}

func (h *logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &logHandler{h.Handler.WithAttrs(attrs), h.target}
}

func (h *logHandler) WithGroup(name string) slog.Handler {
	return &logHandler{h.Handler.WithGroup(name), h.target}
}
