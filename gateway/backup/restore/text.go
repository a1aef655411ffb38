package restore

import (
	"errors"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// FormatTime formats a time so that ParseTime accepts it. It keeps the milliseconds, because without them the text
// would select the previous restore point.
func FormatTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

var errTime = errors.New("expected a time such as 2026-12-29T14:02:10Z, or how long ago, such as 90s, 1h30m or 2d")

// ParseTime parses a time in the format of RFC 3339, or a duration before now. A duration may begin with a number of
// days, and may be followed by " ago". The result is never the zero time.
func ParseTime(text string, now time.Time) (time.Time, error) {
	if t, err := time.Parse(time.RFC3339, text); err == nil && !t.IsZero() {
		return t, nil
	}
	text = strings.TrimSuffix(text, " ago")
	if digits, rest, found := strings.Cut(text, "d"); found {
		days, err := strconv.ParseUint(digits, 10, 16)
		if err != nil {
			return time.Time{}, errTime
		}
		now, text = now.Add(-time.Duration(days)*24*time.Hour), "0s"+rest
	}
	ago, err := time.ParseDuration(text)
	if err != nil || ago < 0 {
		return time.Time{}, errTime
	}
	return now.Add(-ago), nil
}

// maxTextBytes is the length at which Printable cuts a text.
const maxTextBytes = 1000

// Printable makes an untrusted text safe to print as one line. It replaces control characters, the characters that
// change the direction of writing, and invalid UTF-8. It also shortens a very long text.
func Printable(text string) string {
	if len(text) > maxTextBytes { // The end of an error usually says what to do.
		text = text[:maxTextBytes/2] + "…" + text[len(text)-maxTextBytes/2:]
	}
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return unicode.ReplacementChar
	}, text)
}
