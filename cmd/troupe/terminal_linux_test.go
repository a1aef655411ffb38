package main

import (
	"errors"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/bench/terminal/terminaltest"
)

// TestLines: a terminal gets lines that end between words; a file gets them as they are.
func TestWrapForTerminal(t *testing.T) {
	const columns = 40
	text := formatError(errors.New("--port 6379: this port is taken: give another one, or leave --port out for the next that is free"))
	tty, written := terminaltest.Open(t, columns)
	broken := wrapForTerminal(text, terminal.NewScreen(tty))
	if written() != "" || strings.Join(strings.Fields(broken), " ") != strings.TrimSpace(text) {
		t.Errorf("%q", broken)
	}
	for line := range strings.Lines(broken) {
		if len(line) > columns+1 {
			t.Errorf("%d columns: %s", len(line)-1, line)
		}
	}
	if got := wrapForTerminal(text, &buffer{}); got != text {
		t.Errorf("for a file: %q", got)
	}
}
