package lint

import (
	"go/ast"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The reasons for which an invariant has no assertion.
const (
	spansProcesses = "it relates the states of several nodes, or of a node and a Redis server"
	describesCode  = "it is a property of the code, which no state shows at run time"
	oneCondition   = "one statement keeps it, which an assertion could only repeat"
	needsState     = "an assertion would need state that exists for no other purpose"
)

// unasserted lists the numbered invariants that have no assertion, each with its reason.
var unasserted = map[string]string{
	"replication.md I8":      "the copy and the journal are on different nodes, whose digests are compared instead",
	"actors.md 2":            oneCondition,
	"actors.md 4":            "a goroutine has no identity to compare; the race detector checks it",
	"actors.md 6":            oneCondition,
	"backup.md 1":            "replicas compare digests that include the position in every build",
	"backup.md 2":            spansProcesses,
	"backup.md 3":            spansProcesses,
	"backup.md 4":            oneCondition,
	"backup.md 5":            "the store enforces it, and a reader verifies it",
	"backup.md 7":            oneCondition,
	"backup.md 8":            describesCode,
	"backup.md 9":            spansProcesses,
	"budgets.md 2":           "the order is that of the mailbox and the lock queues; the simulation checks it",
	"budgets.md 3":           oneCondition,
	"budgets.md 4":           oneCondition,
	"calls.md 1":             spansProcesses,
	"calls.md 4":             spansProcesses,
	"delegation.md 1":        spansProcesses,
	"delegation.md 2":        oneCondition,
	"delegation.md 3":        oneCondition,
	"delegation.md 4":        oneCondition,
	"delegation.md 5":        spansProcesses,
	"failover.md 2":          spansProcesses,
	"failover.md 3":          describesCode,
	"failover.md 4":          spansProcesses,
	"lua.md 2":               describesCode,
	"lua.md 3":               describesCode,
	"lua.md 4":               "only Go's heap can confirm it; see TestMemoryLimitMatchesTheHeap",
	"lua.md 5":               oneCondition,
	"lua.md 7":               describesCode,
	"memory.md 1":            describesCode,
	"memory.md 2":            "shards and replicas report their sizes at different times, so the sum is never exact",
	"memory.md 3":            oneCondition,
	"memory.md 4":            spansProcesses,
	"placement.md 1":         "it describes a pure function, which its tests check",
	"placement.md 2":         "it describes a pure function, which its tests check",
	"placement.md 3":         "it describes a pure function, which its tests check",
	"placement.md 4":         "it describes a pure function, which its tests check",
	"placement.md 5":         "it describes a pure function, which its tests check",
	"redis-replication.md 2": describesCode,
	"redis-replication.md 4": spansProcesses,
	"redis-replication.md 5": spansProcesses,
	"search.md 1":            "TestSearchesSeeTheirSnapshots checks it",
	"search.md 4":            oneCondition,
	"search.md 5":            spansProcesses,
	"splits.md 6":            "shard.List.Get panics in every build if the handle is missing",
	"splits.md 7":            spansProcesses,
	"splits.md 8":            spansProcesses,
	"storage.md 2":           needsState,
	"storage.md 3":           "the store does not know the recovery point, and a rollback fails if its files are gone",
	"storage.md 5":           "a goroutine cannot tell whether it holds a mailbox lock",
	"storage.md 6":           needsState,
	"storage.md 9":           needsState,
	"storage.md 10":          oneCondition,
	"time-series.md 1":       spansProcesses,
	"time-series.md 2":       "TestCostOfSamples measures it",
	"time-series.md 3":       describesCode,
	"time-series.md 4":       describesCode,
	"time-series.md 5":       "TestLabelIndexListsBothOutcomesOfATransaction checks it",
	"users.md 2":             describesCode,
	"users.md 3":             oneCondition,
	"users.md 4":             oneCondition,
	"write-path.md 4":        "output carries its position only as far as the gate, whose one comparison keeps it",
}

var (
	invariantsSection = regexp.MustCompile(`(?s)\n## Invariants\n.*?(\n## |$)`)
	numberedItem      = regexp.MustCompile(`(?m)^(?:- \*\*)?(I?\d+)\.`)
	citation          = regexp.MustCompile(`([\w-]+\.md), invariants? (I?\d+(?:(?:, | and )I?\d+)*)`)
	invariantNumber   = regexp.MustCompile(`I?\d+`)
)

// documentedInvariants returns the numbered invariants in docs/internals, in the form of the keys of unasserted.
func documentedInvariants(t *testing.T) (names []string) {
	pages, _ := filepath.Glob(filepath.Join(moduleRoot(t), "docs/internals/*.md")) // The pattern is valid.
	for _, page := range pages {
		if filepath.Base(page) == "testing.md" { // Its invariants are rules for the tests.
			continue
		}
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, item := range numberedItem.FindAllSubmatch(invariantsSection.Find(text), -1) {
			names = append(names, filepath.Base(page)+" "+string(item[1]))
		}
	}
	return names
}

// assertedInvariants maps each invariant that is cited in or above a function that uses invariants.Enabled to the
// position of one such citation.
func assertedInvariants(t *testing.T) map[string]string {
	asserted := map[string]string{}
	for _, s := range sources(t) {
		for _, decl := range s.file.Decls {
			f, ok := decl.(*ast.FuncDecl)
			if !ok || s.isTest() || !usesInvariantsTag(f) {
				continue
			}
			for _, comment := range s.file.Comments {
				if comment != f.Doc && (comment.Pos() < f.Pos() || comment.Pos() > f.End()) {
					continue
				}
				for _, c := range citation.FindAllStringSubmatch(strings.ReplaceAll(comment.Text(), "\n", " "), -1) {
					for _, number := range invariantNumber.FindAllString(c[2], -1) {
						asserted[c[1]+" "+number] = s.position(comment.Pos())
					}
				}
			}
		}
	}
	return asserted
}

func usesInvariantsTag(f *ast.FuncDecl) bool {
	for n := range ast.Preorder(f) {
		if selector, ok := n.(*ast.SelectorExpr); ok && selector.Sel.Name == "Enabled" {
			if pkg, ok := selector.X.(*ast.Ident); ok && pkg.Name == "invariants" {
				return true
			}
		}
	}
	return false
}

// TestInvariantsAreAsserted verifies that each numbered invariant in docs/internals is either cited by an assertion or
// listed in unasserted, and that both refer only to invariants that exist.
func TestInvariantsAreAsserted(t *testing.T) {
	documented, asserted := documentedInvariants(t), assertedInvariants(t)
	for _, name := range documented {
		if asserted[name] == "" && unasserted[name] == "" {
			t.Errorf("invariant %s needs an assertion that cites it (see package invariants), or a reason in "+
				"unasserted", name)
		}
	}
	for name, position := range asserted {
		if !slices.Contains(documented, name) {
			t.Errorf("%s: cites invariant %s, which does not exist", position, name)
		}
	}
	for name := range unasserted {
		if asserted[name] != "" || !slices.Contains(documented, name) {
			t.Errorf("invariant %s has an assertion or does not exist, so remove it from unasserted", name)
		}
	}
}
