package coordinator

import (
	"context"
	"log/slog"
)

// scriptLog returns the function that writes redis.log messages to log, or nil if log is nil.
func scriptLog(log *slog.Logger) func(level int, message string) {
	if log == nil {
		return nil
	}
	levels := [...]slog.Level{slog.LevelDebug, slog.LevelDebug, slog.LevelInfo, slog.LevelWarn}
	return func(level int, message string) {
		log.Log(context.Background(), levels[level], "script log", "message", message)
	}
}
