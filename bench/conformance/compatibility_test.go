package conformance

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/sequences"
	"github.com/troupedb/troupe/bench/conformance/target"
)

// The text of docs/compatibility.md between these markers is generated from the command table.
const (
	commandsBegin = "<!-- commands: go test ./bench/conformance -rewrite -run CompatibilityPage -->\n"
	commandsEnd   = "<!-- end of commands -->\n"
)

// TestCompatibilityPageListsCommands checks that docs/compatibility.md lists the supported commands by group, followed
// by the unsupported Redis commands.
func TestCompatibilityPageListsCommands(t *testing.T) {
	grammar, err := sequences.ReadGrammar(target.Start(t, configurations[0].troupe).Addr)
	if err != nil {
		t.Fatal(err)
	}
	root, err := target.ModuleRoot()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(root, "docs", "compatibility.md")
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, found := strings.Cut(string(text), commandsBegin)
	listed, after, foundEnd := strings.Cut(rest, commandsEnd)
	if !found || !foundEnd {
		t.Fatalf("%s has no markers for the command list", path)
	}
	want := listCommands(grammar, readCommandGolden(t, target.Redis8Version))
	if want == listed {
		return
	}
	if !*rewrite {
		t.Fatalf("%s is stale; run go test ./bench/conformance -rewrite -run CompatibilityPage\n%s", path, want)
	}
	if err := os.WriteFile(path, []byte(before+commandsBegin+want+commandsEnd+after), 0o644); err != nil {
		t.Fatal(err)
	}
}

// listCommands returns a table of the commands by group, followed by a line with the unsupported Redis commands.
func listCommands(grammar sequences.Grammar, redis map[string]string) string {
	groups, supported := map[string][]string{}, map[string]bool{}
	for i := range grammar {
		c := &grammar[i]
		supported[strings.ReplaceAll(c.Name, " ", "|")], supported[strings.ToLower(c.Tokens[0])] = true, true
		if !slices.Contains(groups[c.Group], c.Tokens[0]) {
			groups[c.Group] = append(groups[c.Group], c.Tokens[0])
		}
	}
	var b strings.Builder
	b.WriteString("| Group | Commands |\n|---|---|\n")
	names := make([]string, 0, len(groups))
	for group := range groups {
		names = append(names, group)
	}
	slices.Sort(names)
	for _, group := range names {
		fmt.Fprintf(&b, "| %s | %s |\n", group, strings.Join(groups[group], " "))
	}
	var missing []string
	for name := range redis {
		name = strings.ToLower(name) // The commands of a module have names in upper case.
		container, _, isSub := strings.Cut(name, "|")
		if !supported[name] && (!isSub || supported[container]) {
			missing = append(missing, strings.ToUpper(strings.ReplaceAll(name, "|", " ")))
		}
	}
	slices.Sort(missing)
	if len(missing) > 0 {
		fmt.Fprintf(&b, "\nUnsupported Redis %s commands: %s.\n", target.Redis8Version, strings.Join(missing, ", "))
	}
	return b.String()
}
