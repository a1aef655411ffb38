package server_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
)

// TestCommandNumbers guards the numbers that identify commands between nodes, which must be stable across versions.
// Lines in testdata/numbers.txt must never be changed or removed, even if the command is removed. A new command gets a
// new line at the end.
func TestCommandNumbers(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/numbers.txt")
	if err != nil {
		t.Fatal(err)
	}
	numbers, last := map[string]uint16{}, uint16(0)
	for i, line := range strings.Split(strings.TrimSpace(string(text)), "\n") {
		name, number := "", uint16(0)
		if _, err := fmt.Sscan(line, &number, &name); err != nil || number <= last || numbers[name] != 0 {
			t.Fatalf("line %d is %q: numbers must increase and names must be unique", i+1, line)
		}
		numbers[name], last = number, number
	}
	cfg := servertest.Config(t)
	cfg.Shards = 1
	node, err := server.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer node.Stop()
	next := last + 1
	for _, info := range node.Coordinator.Table.All() {
		switch n := numbers[info.FullName]; {
		case n == 0:
			t.Errorf(`%s is new: set Number: %d in its spec, and append the line "%[2]d %[1]s" to testdata/numbers.txt`,
				info.FullName, next)
			next++
		case info.Spec.Number != n:
			t.Errorf("%s must keep number %d, but its spec has %d", info.FullName, n, info.Spec.Number)
		}
	}
}
