package main

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
)

func TestCommandsAskBeforeReplacingAFile(t *testing.T) {
	node, file := newTestNode(t, 1, nil), filepath.Join(t.TempDir(), "kept.svg")
	node.do("SET a 1")
	const content = "REDIS0011"
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"restore", archiveV1, "--to"}, {"backup"}, {"diagnose"}, {"bench", "--out"}, {"bench", "--chart"},
	} {
		expectText(t, "will be replaced.\nPass --yes", append(args, file, "--port", node.port)...)
		if got, err := os.ReadFile(file); string(got) != content {
			t.Fatalf("%v has changed the file: %v", args, err)
		}
	}
	expectText(t, "would be replaced", "restore", archiveV1, "--to", file, "--dry-run")
	expectText(t, "Saved", "restore", archiveV1, "--to", file, "--yes")
}

func TestBareWordsCreateNoFiles(t *testing.T) {
	node, url := newTestNode(t, 1, nil), cli.AbsPath(archiveV1)
	t.Chdir(t.TempDir())
	for _, args := range [][]string{
		{"backup", "ls"}, {"backup", "now"}, {"diagnose", "node2"}, {"restore", url, "--to", "15m"},
	} {
		if out, err := runCommand(t.Context(), append(args, "--port", node.port)...); err == nil {
			t.Errorf("%v has succeeded: %s", args, out)
		}
	}
	expectText(t, "is not a command", "cert", "list")
	if entries, err := os.ReadDir("."); err != nil || len(entries) > 0 {
		t.Errorf("the directory has %v (%v)", entries, err)
	}
	expectText(t, "Saved 0 keys", "backup", "./now", "--port", node.port)
}

func TestRootHelpDescribesEveryCommand(t *testing.T) {
	help, _ := runCommand(t.Context(), "--help")
	for _, c := range rootCommand().Commands() {
		described := regexp.MustCompile(regexp.QuoteMeta(terminal.Program()+" "+c.Name()) + `\b.*  \w`)
		if c.IsAvailableCommand() && c.Name() != "node" && !described.MatchString(help) { // node is the default.
			t.Errorf("the help does not describe %s:\n%s", c.Name(), help)
		}
	}
}
