package audit

import (
	"fmt"
	"log/slog"
	"strings"
	"time"
)

// Entry describes one action. It is stored as one line of JSON.
type Entry struct {
	Time Time `json:"time"` // by the node's clock
	// Action is the full name of a command, such as "flushall" or "config|set", or a name such as "login-failed".
	Action string   `json:"action"`
	Args   []string `json:"args,omitempty"` // must not contain secrets
	// User and Addr identify the client. They are empty if no client has requested the action.
	User string `json:"user,omitempty"`
	Addr string `json:"addr,omitempty"`
	// Count is the number of actions that the entry stands for. 0 means one.
	Count int `json:"count,omitempty"`
	// OutcomeUnknown means that the action may or may not have taken effect.
	OutcomeUnknown bool `json:"outcome_unknown,omitempty"`
	// RestoreTo is the time of a restore point that precedes the action, or 0 if there is none.
	RestoreTo Time `json:"restore_to,omitempty"`
	// Undo is the command line that reverses the action, along with the earlier flushes and swaps of its transaction.
	Undo string `json:"undo,omitempty"`
	// UndoIsStale means that Undo may lack the last writes before the action; see archive.Undo.Stale.
	UndoIsStale bool `json:"undo_is_stale,omitempty"`
}

// attrs returns the entry's fields for the node's log, which adds the time itself.
func (e *Entry) attrs() []any {
	attrs := []any{slog.String("action", e.Action)}
	add := func(present bool, a slog.Attr) {
		if present {
			attrs = append(attrs, a)
		}
	}
	add(len(e.Args) > 0, slog.String("args", strings.Join(e.Args, " ")))
	add(e.User != "", slog.String("user", e.User))
	add(e.Addr != "", slog.String("addr", e.Addr))
	add(e.Count > 0, slog.Int("count", e.Count))
	add(e.OutcomeUnknown, slog.Bool("outcome_unknown", true))
	add(e.RestoreTo != 0, slog.String("restore_to", e.RestoreTo.String()))
	add(e.Undo != "", slog.String("undo", e.Undo))
	add(e.UndoIsStale, slog.Bool("undo_is_stale", true))
	return attrs
}

// Time is a time in Unix milliseconds. Its text form is RFC 3339 in UTC, with three decimal places.
type Time int64

func (t Time) String() string {
	return time.UnixMilli(int64(t)).UTC().Format("2006-01-02T15:04:05.000Z07:00")
}

// MarshalText implements encoding.TextMarshaler.
func (t Time) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *Time) UnmarshalText(text []byte) error {
	parsed, err := time.Parse(time.RFC3339, string(text))
	*t = Time(parsed.UnixMilli())
	return err
}

const (
	// maxArgBytes limits each argument of an entry, and its user name.
	maxArgBytes = 256
	// An entry has at most maxArgs arguments, and omits those that start after its first maxArgsBytes bytes.
	maxArgs      = 256
	maxArgsBytes = 4 << 10
)

// shorten applies maxArgBytes to text. A shortened result is a copy, so it does not keep the original alive.
func shorten(text string) string {
	if len(text) <= maxArgBytes {
		return text
	}
	return fmt.Sprintf("%s... (%d more bytes)", text[:maxArgBytes], len(text)-maxArgBytes)
}

// shortenArgs returns a copy of args that is within the limits.
func shortenArgs(args []string) (short []string) {
	size := 0
	for i, arg := range args {
		if i == maxArgs || size >= maxArgsBytes {
			return append(short, fmt.Sprintf("... (%d more arguments)", len(args)-i))
		}
		short = append(short, shorten(arg))
		size += len(short[i])
	}
	return short
}
