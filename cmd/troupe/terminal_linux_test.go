package main

import (
	"errors"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/bench/terminal/terminaltest"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
)

// Text is wrapped between words for a terminal, and left unchanged for a file.
func TestWrapForTerminal(t *testing.T) {
	const columns = 40
	text := cli.FormatError(errors.New("--port 6379: this port is already in use; choose another port, or omit " +
		"--port to use the next free one"))
	tty, written := terminaltest.Open(t, columns)
	wrapped := cli.WrapForTerminal(text, terminal.NewScreen(tty))
	if written() != "" || strings.Join(strings.Fields(wrapped), " ") != strings.TrimSpace(text) {
		t.Errorf("wrapped text = %q, want the words of %q and no output on the terminal", wrapped, text)
	}
	for line := range strings.Lines(wrapped) {
		if len(line) > columns+1 {
			t.Errorf("%d columns: %s", len(line)-1, line)
		}
	}
	if got := cli.WrapForTerminal(text, &syncBuffer{}); got != text {
		t.Errorf("text written to a file was changed: %q", got)
	}
}

func TestBackupProgress(t *testing.T) {
	for up, want := range map[bool]string{true: "Taking a snapshot", false: "Waiting for 1 unavailable shard"} {
		tty, written := terminaltest.Open(t, 80)
		failBackup(t, terminal.NewScreen(tty), up, "timeout")
		if got := written(); !strings.Contains(got, want) {
			t.Errorf("the progress line is %q, want %q", got, want)
		}
	}
}
