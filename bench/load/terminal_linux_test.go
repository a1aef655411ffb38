package load

import (
	"context"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/bench/terminal/terminaltest"
)

// On a terminal, progress stays on a single line that never wraps.
func TestProgressFitsOneTerminalLine(t *testing.T) {
	const columns = 60
	c := tinyConfig(liveTarget(t).Addr)
	c.Workloads = []string{"GET"}
	tty, written := terminaltest.Open(t, columns)
	var table strings.Builder
	if err := Run(context.Background(), c, &table, terminal.NewScreen(tty)); err != nil {
		t.Fatal(err)
	}
	shown := written()
	if !strings.Contains(shown, "1 of ") {
		t.Errorf("got %q, want a progress count", shown)
	}
	if !strings.HasSuffix(shown, lineStart) {
		t.Errorf("got %q, want the line to be cleared at the end", shown)
	}
	if strings.Contains(shown, "\n") {
		t.Errorf("got %q, want no newline", shown)
	}
	for line := range strings.SplitSeq(shown, lineStart) {
		if n := len([]rune(line)); n >= columns {
			t.Errorf("%d columns: %q", n, line)
		}
	}
}
