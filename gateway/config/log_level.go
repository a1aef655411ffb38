package config

import "log/slog"

// levels are loglevel's words, from the one that logs most, with what they are to Go's
// logger. Nothing is logged between verbose and notice.
var levels = [...]struct {
	word  string
	level slog.Level
}{
	{"debug", slog.LevelDebug}, {"verbose", slog.LevelInfo}, {"notice", slog.LevelInfo}, {"warning", slog.LevelWarn},
}

// LogLevel returns the level of one of loglevel's words, or of Go's: debug, info, warn.
func LogLevel(word string) (level slog.Level, ok bool) {
	switch word {
	case "info":
		return slog.LevelInfo, true
	case "warn":
		return slog.LevelWarn, true
	}
	for _, l := range levels {
		if l.word == word {
			return l.level, true
		}
	}
	return 0, false
}

// LevelWord is loglevel's word for a level.
func LevelName(level slog.Level) string {
	word := levels[0].word
	for _, l := range levels {
		if l.level <= level {
			word = l.word
		}
	}
	return word
}

func levelNames() (names enum) {
	for _, l := range levels {
		names = append(names, l.word)
	}
	return names
}
