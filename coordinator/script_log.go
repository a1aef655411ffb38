package coordinator

import (
	"context"
	"log/slog"
)

// scriptLog returns where redis.log writes.
func scriptLog(log *slog.Logger) func(level int, message string) {
	if log == nil {
		return nil
	}
	levels := [...]slog.Level{slog.LevelDebug, slog.LevelDebug, slog.LevelInfo, slog.LevelWarn}
	return func(level int, message string) {
		log.Log(context.Background(), levels[level], "a script says", "message", message)
	}
}
