package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/troupe/internal/nodecmd"
)

// TestComposeFileFlags checks that a node accepts the flags in the Compose file. It does not run Docker.
func TestComposeFileFlags(t *testing.T) {
	text, err := os.ReadFile("../package/compose.yaml")
	if err != nil {
		t.Fatal(err)
	}
	commands := regexp.MustCompile(`(?m)^ +command: (.*)$`).FindAllStringSubmatch(string(text), -1)
	if len(commands) != 3 {
		t.Fatalf("found %d commands, want one for each of three nodes", len(commands))
	}
	for _, command := range commands {
		if err := nodecmd.NodeCommand().ParseFlags(strings.Fields(command[1])); err != nil {
			t.Errorf("%s: %v", command[1], err)
		}
	}
	status, _, err := rootCommand().Find([]string{"cluster", "status"})
	if err != nil {
		t.Fatal(err)
	}
	for _, variable := range regexp.MustCompile(`TROUPE_([A-Z_]+):`).FindAllStringSubmatch(string(text), -1) {
		name := strings.ToLower(strings.ReplaceAll(variable[1], "_", "-"))
		if nodecmd.NodeCommand().Flag(name) == nil && status.Flag(name) == nil {
			t.Errorf("TROUPE_%s does not correspond to a flag", variable[1])
		}
	}
}
