package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
)

// TestCompatibilityPageCommandsExist checks that every command in the supported features table of docs/compatibility.md
// exists.
func TestCompatibilityPageCommandsExist(t *testing.T) {
	text, err := os.ReadFile("../../docs/compatibility.md")
	if err != nil {
		t.Fatal(err)
	}
	node, err := server.Start(servertest.Config(t))
	if err != nil {
		t.Fatal(err)
	}
	defer node.Stop()
	_, table, _ := strings.Cut(string(text), "## Supported features\n\n")
	table, _, _ = strings.Cut(table, "\n\n")
	checked := 0
	for row := range strings.Lines(table) {
		for cell := range strings.SplitSeq(row, "|") {
			for _, words := range regexp.MustCompile("`[A-Z ]+`").FindAllString(cell, -1) {
				var args [][]byte
				for _, w := range strings.Fields(strings.Trim(words, "`")) {
					args = append(args, []byte(w))
				}
				info := node.Server.Table.Lookup(args[0])
				if info != nil && len(args) > 1 {
					info = info.Sub(args[1])
				}
				if info == nil {
					t.Errorf("the page lists %s, which does not exist", words)
				}
				checked++
			}
		}
	}
	if checked < 20 {
		t.Errorf("the table lists only %d commands", checked)
	}
}
