package lint

import (
	"go/ast"
	"strings"
	"testing"
)

// TestTestingHooksOnlyInTests checks that production code does not use methods such as shard.Handle.TestingCall, which
// bypass the API of their package.
func TestTestingHooksOnlyInTests(t *testing.T) {
	for _, s := range sources(t) {
		if s.isTest() {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			if sel, ok := n.(*ast.SelectorExpr); ok && strings.HasPrefix(sel.Sel.Name, "Testing") {
				t.Errorf("%s: only tests may use %s", s.position(sel.Pos()), sel.Sel.Name)
			}
			return true
		})
	}
}
