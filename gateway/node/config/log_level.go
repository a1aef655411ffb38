package config

import "log/slog"

// logLevels maps the values of loglevel, most verbose first, to slog levels. "verbose" and "notice" are equivalent.
var logLevels = [...]struct {
	word  string
	level slog.Level
}{
	{"debug", slog.LevelDebug}, {"verbose", slog.LevelInfo}, {"notice", slog.LevelInfo}, {"warning", slog.LevelWarn},
	{"nothing", slog.LevelError + 1},
}

// LogLevel returns the slog level for a loglevel value. It also accepts the slog names "info" and "warn".
func LogLevel(word string) (level slog.Level, ok bool) {
	switch word {
	case "info":
		return slog.LevelInfo, true
	case "warn":
		return slog.LevelWarn, true
	}
	for _, l := range logLevels {
		if l.word == word {
			return l.level, true
		}
	}
	return 0, false
}

// LevelName returns the loglevel value for a slog level.
func LevelName(level slog.Level) string {
	word := logLevels[0].word
	for _, l := range logLevels {
		if l.level <= level {
			word = l.word
		}
	}
	return word
}

func levelNames() (names enum) {
	for _, l := range logLevels {
		names = append(names, l.word)
	}
	return names
}
