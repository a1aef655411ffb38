package load

import (
	"context"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/bench/terminal/terminaltest"
)

// TestProgressAtATerminal: as long as a run goes on, a person sees one line, which no
// terminal breaks into two.
func TestProgressFitsOneTerminalLine(t *testing.T) {
	const columns = 60
	c := tiny(liveTarget(t).Addr)
	c.Workloads = []string{"GET"}
	tty, written := terminaltest.Open(t, columns)
	var table strings.Builder
	if err := Run(context.Background(), c, &table, terminal.NewScreen(tty)); err != nil {
		t.Fatal(err)
	}
	shown := written()
	if !strings.Contains(shown, "1 of ") || !strings.HasSuffix(shown, lineStart) || strings.Contains(shown, "\n") {
		t.Errorf("%q", shown)
	}
	for line := range strings.SplitSeq(shown, lineStart) {
		if n := len([]rune(line)); n >= columns {
			t.Errorf("%d columns: %q", n, line)
		}
	}
}
