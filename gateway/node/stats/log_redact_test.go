package stats

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"reflect"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/clock"
)

func TestRedactedLog(t *testing.T) {
	const stack = "a.(*b).c({0x63616e, 0x3}, 0x1?)\n\tc.go:1 +0x1d"
	diskErr := fmt.Errorf("save canary: %w", &fs.PathError{Op: "write", Path: "canary", Err: syscall.ENOSPC})
	for want, attr := range map[string]slog.Attr{
		`node=n1`:                               slog.String("node", "n1"),
		`keys=3`:                                slog.Int("keys", 3),
		`took=1s`:                               slog.Duration("took", time.Second),
		`unknown=(hidden)`:                      slog.String("unknown", "canary"),
		`bytes=(hidden)`:                        slog.Any("bytes", []byte("canary")),
		`group=(hidden)`:                        slog.Group("group", "node", "canary"),
		`error=(hidden)`:                        slog.Any("error", errors.New("canary")),
		`none=(hidden)`:                         slog.Any("none", nil),
		`stack="a.(*b).c(...)\n\tc.go:1 +0x1d"`: slog.String("stack", stack),
		`error="(hidden): write: no space left on device"`: slog.Any("error", diskErr),
	} {
		lines := NewLogBuffer(slog.NewTextHandler(io.Discard, nil), clock.System())
		slog.New(lines).Warn("event", attr)
		if got := lines.Since(0)[0].Redacted; got != `"event" `+want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestRedactedLogHidesMessagesOfLibraries(t *testing.T) {
	lines := NewLogBuffer(slog.NewTextHandler(io.Discard, nil), clock.System())
	pc := reflect.ValueOf(http.Get).Pointer() + 1 // A record holds a return address.
	err := lines.Handle(t.Context(), slog.NewRecord(time.Now(), slog.LevelWarn, "canary", pc))
	if got := lines.Since(0)[0].Redacted; err != nil || got != "(hidden) caller=net/http.Get" {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestRedactMessage(t *testing.T) {
	for text, want := range map[string]string{
		"":                             "",
		" canary, canary.":             "(hidden)",
		"n2: the node has lost quorum": "(hidden): the node has lost quorum",
		"cannot read the archive: open /canary: broken pipe": "cannot read the archive: (hidden): broken pipe",
		`"a the node has lost quorum b" is unavailable`:      "(hidden) is unavailable",
		"is unavailable-canary":                              "(hidden)",
	} {
		if got := RedactMessage(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
