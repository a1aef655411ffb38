package main

import (
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/server"
)

// Every command in the README's table of supported commands exists.
func TestReadmeCommandsExist(t *testing.T) {
	text, err := os.ReadFile("../../README.md")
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
	_, table, _ := strings.Cut(string(text), "## What works\n\n")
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
					t.Errorf("the README lists %s, which does not exist", words)
				}
				looked++
			}
		}
	}
	if looked < 20 {
		t.Errorf("the table lists only %d commands", looked)
	}
}
