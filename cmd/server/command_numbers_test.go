package server_test

import (
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/server"
)

// TestCommandNumbers: nodes of all versions know commands by their numbers. So a line of
// testdata/numbers.txt is never changed or taken away, whatever becomes of its command; a
// new command gets a new line at the end.
func TestCommandNumbers(t *testing.T) {
	text, err := os.ReadFile("testdata/numbers.txt")
	if err != nil {
		t.Fatal(err)
	}
	numbers, last := map[string]uint16{}, uint16(0)
	for i, line := range strings.Split(strings.TrimSpace(string(text)), "\n") {
		name, number := "", uint16(0)
		if _, err := fmt.Sscan(line, &number, &name); err != nil || number <= last || numbers[name] != 0 {
			t.Fatalf("line %d is %q: numbers grow, and a name has one", i+1, line)
		}
		numbers[name], last = number, number
	}
	cfg := server.DefaultConfig()
	cfg.Port, cfg.Shards, cfg.Logger = 0, 1, slog.New(slog.DiscardHandler)
	g, err := server.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer g.Stop()
	next := last + 1
	for _, info := range g.Node.Table.All() {
		switch n := numbers[info.FullName]; {
		case n == 0:
			t.Errorf("%s is new: its row needs Number: %d, and testdata/numbers.txt the line \"%[2]d %[1]s\" at its end", info.FullName, next)
			next++
		case info.Spec.Number != n:
			t.Errorf("%s has the number %d for ever, and its row has %d", info.FullName, n, info.Spec.Number)
		}
	}
}
