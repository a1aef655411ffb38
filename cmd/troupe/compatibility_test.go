package main

import (
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/server"
)

// Every command in the compatibility page's table of supported features exists.
func TestCompatibilityPageCommandsExist(t *testing.T) {
	text, err := os.ReadFile("../../docs/compatibility.md")
	if err != nil {
		t.Fatal(err)
	}
	cfg := server.DefaultConfig()
	cfg.Port, cfg.PortExplicit, cfg.Logger = 0, true, slog.New(slog.DiscardHandler)
	g, err := server.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer g.Stop()
	_, table, _ := strings.Cut(string(text), "## Supported features\n\n")
	table, _, _ = strings.Cut(table, "\n\n")
	looked := 0
	for row := range strings.Lines(table) {
		for cell := range strings.SplitSeq(row, "|") {
			for _, words := range regexp.MustCompile("`[A-Z ]+`").FindAllString(cell, -1) {
				var args [][]byte
				for _, w := range strings.Fields(strings.Trim(words, "`")) {
					args = append(args, []byte(w))
				}
				info := g.Server.Table.Lookup(args[0])
				if info != nil && len(args) > 1 {
					info = info.Sub(args[1])
				}
				if info == nil {
					t.Errorf("the page lists %s, which does not exist", words)
				}
				looked++
			}
		}
	}
	if looked < 20 {
		t.Errorf("the table lists only %d commands", looked)
	}
}
