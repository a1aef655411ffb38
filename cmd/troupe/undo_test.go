package main

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/terminal"
)

var undoLine = regexp.MustCompile(`To undo it:\n  (.*)`)

// flush runs commands that include a flush. It skips the test if they take so long that the flush may have stopped
// waiting for its restore point, because the undo is then not promised to be complete.
func (n *testNode) flush(commands ...string) {
	n.t.Helper()
	const flushTimeout = 900 * time.Millisecond
	began := time.Now()
	n.do(commands...)
	if took := time.Since(began); took >= flushTimeout {
		n.t.Skipf("the flush took %v; the scenario backups-flushes checks the undo in virtual time", took)
	}
}

// pasteUndo waits until `troupe backup list` shows the given number of undos, and runs the last one.
func (n *testNode) pasteUndo(dir string, count int, flags ...string) {
	n.t.Helper()
	var undos [][]string
	for began := time.Now(); len(undos) < count; time.Sleep(5 * time.Millisecond) {
		out, err := runCommand(n.t.Context(), "backup", "list", dir)
		if err != nil || time.Since(began) > testTimeout || strings.Contains(out, "No restore point could be taken") {
			n.t.Fatalf("%s%v", out, err)
		}
		undos = undoLine.FindAllStringSubmatch(out, -1)
	}
	for line := range strings.SplitSeq(undos[count-1][1], " && ") {
		if command, ok := strings.CutPrefix(line, "redis-cli -h 127.0.0.1 -p "+n.port); ok {
			n.do(command)
			continue
		}
		args := strings.Fields(strings.ReplaceAll(strings.TrimPrefix(line, terminal.Program()), "'", ""))
		if out, err := runCommand(n.t.Context(), append(args, flags...)...); err != nil {
			n.t.Fatalf("%s: %s%v", line, out, err)
		}
	}
}

// The suggested undo brings back what a mistake has removed, including the last writes, and nothing else.
func TestSuggestedUndo(t *testing.T) {
	node, dir := newArchivingNode(t)
	first := node.awaitPoint(dir)
	node.do("CONFIG SET backup-interval 1h")
	for _, name := range []string{"f", "g", "h"} {
		node.expect(name, "FUNCTION", "LOAD", libraryNamed(name))
	}
	node.flush("MSET token 1 a 1", "SELECT 1", "SET page 1", "FLUSHDB", "SELECT 0", "DEL token")
	node.pasteUndo(dir, 1)
	node.expectContents("0:a=1 1:page=1 f g h")

	node.flush("SET a 2", "FLUSHALL", "FUNCTION DELETE f", "FUNCTION DELETE g")
	node.pasteUndo(dir, 2)
	node.expectContents("0:a=2 1:page=1 h")
	node.pasteUndo(dir, 3)
	node.expectContents("0:a=2 1:page=1 f h")

	node.flush("SET token 1", "MULTI", "FUNCTION FLUSH", "EXEC", "DEL token")
	node.pasteUndo(dir, 5)
	node.expectContents("0:a=2 1:page=1 f h")

	node.do("SWAPDB 0 1")
	node.pasteUndo(dir, 6) // Each swap of an undo is an event too.
	node.expectContents("0:a=2 1:page=1 f h")

	node.flush("SET a 3", "MULTI", "SWAPDB 0 1", "SWAPDB 1 2", "SELECT 2", "FLUSHDB", "EXEC")
	node.pasteUndo(dir, 8)
	node.expectContents("0:a=3 1:page=1 f h")

	node.restore("Restored", dir, "--at", first, "--replace", "--yes")
	node.pasteUndo(dir, 11, "--yes")
	node.expectContents("0:a=3 1:page=1 f h")
	expectText(t, "--db 1 --merge --host localhost --port 1 --user u", "backup", "list", dir,
		"--host", "localhost:1", "--user", "u")
}
