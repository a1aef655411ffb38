package stats

import (
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/clock"
)

func TestLogBufferTruncatesLongLines(t *testing.T) {
	lines, long := NewLogBuffer(slog.NewTextHandler(io.Discard, nil), clock.System()), strings.Repeat("x", 100_000)
	slog.New(lines).Warn(long, "value", long)
	if line := lines.Since(0)[0]; len(line.Message)+len(line.Attrs) > 3*maxLineText {
		t.Errorf("the message has %d bytes and the attributes have %d", len(line.Message), len(line.Attrs))
	}
}
