package lint

import (
	"go/ast"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// testsAndScenarios returns the names of the repository's test functions and of the simulation's scenarios.
func testsAndScenarios(t *testing.T) map[string]bool {
	names := map[string]bool{}
	for _, s := range sources(t) {
		if !s.isTest() && s.dir() != "bench/sim" {
			continue
		}
		for node := range ast.Preorder(s.file) {
			switch n := node.(type) {
			case *ast.FuncDecl:
				if n.Recv == nil && strings.HasPrefix(n.Name.Name, "Test") {
					names[n.Name.Name] = true
				}
			case *ast.CallExpr: // These functions build a scenario from its name.
				f, ok := n.Fun.(*ast.Ident)
				if ok && (f.Name == "directed" || f.Name == "systemOfRecord") && !s.isTest() {
					names[strings.Trim(n.Args[0].(*ast.BasicLit).Value, `"`)] = true
				}
			case *ast.KeyValueExpr:
				key, isField := n.Key.(*ast.Ident)
				value, isLiteral := n.Value.(*ast.BasicLit)
				if !s.isTest() && isField && key.Name == "Name" && isLiteral {
					names[strings.Trim(value.Value, `"`)] = true
				}
			}
		}
	}
	return names
}

var (
	// tableBody captures the rows that follow a table's header.
	tableBody   = regexp.MustCompile(`(?m)^ *\|[-:| ]+\|\n((?: *\|.*\n?)+)`)
	anyCodeSpan = regexp.MustCompile("`([^`]+)`")
)

// TestGuaranteesNameTheirTests checks that the last cell of every table row on the page of their tests names at least
// one test or scenario, and that all of those exist.
func TestGuaranteesNameTheirTests(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(moduleRoot(t), "docs/internals/guarantee-tests.md"))
	if err != nil {
		t.Fatal(err)
	}
	known, tables := testsAndScenarios(t), tableBody.FindAllStringSubmatch(string(page), -1)
	if len(tables) == 0 {
		t.Fatal("the page has no tables")
	}
	for _, table := range tables {
		for row := range strings.Lines(table[1]) {
			cells := strings.Split(strings.Trim(row, "| \n"), " | ")
			named := anyCodeSpan.FindAllStringSubmatch(cells[len(cells)-1], -1)
			if len(named) == 0 {
				t.Errorf("the row %q names no test in its last cell", cells[0])
			}
			for _, name := range named {
				if !known[name[1]] {
					t.Errorf("the row %q names %s, which is neither a test nor a scenario", cells[0], name[1])
				}
			}
		}
	}
}
