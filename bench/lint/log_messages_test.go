package lint

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// computedLogMessages lists the files that compute log messages, from text that never includes data or secrets.
var computedLogMessages = []string{
	"actors/membership/log.go", "coordinator/cluster/join.go", "coordinator/cluster/migrate/mover/mover.go",
	"coordinator/cluster/raft.go", "coordinator/cluster/watcher.go", "gateway/node/credentials/monitor.go",
}

// TestLogMessagesAreConstant verifies that log messages are literals, because `troupe diagnose` does not redact them.
func TestLogMessagesAreConstant(t *testing.T) {
	messageIndex := map[string]int{"Debug": 0, "Info": 0, "Warn": 0, "Error": 0, "Log": 2, "LogAttrs": 2}
	for _, s := range sources(t) {
		if s.isTest() || strings.HasPrefix(s.path, "bench/") || slices.Contains(computedLogMessages, s.path) {
			continue
		}
		for n := range ast.Preorder(s.file) {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				continue
			}
			method, ok := call.Fun.(*ast.SelectorExpr)
			if !ok || !strings.Contains(strings.ToLower(types.ExprString(method.X)), "log") {
				continue
			}
			if i, ok := messageIndex[method.Sel.Name]; ok && i < len(call.Args) && !isLiteral(call.Args[i]) {
				t.Errorf("%s: the log message must be a literal; put its details in fields", s.position(call.Pos()))
			}
		}
	}
}

// isLiteral reports whether e is a literal or a concatenation of literals.
func isLiteral(e ast.Expr) bool {
	if sum, ok := e.(*ast.BinaryExpr); ok {
		return isLiteral(sum.X) && isLiteral(sum.Y)
	}
	_, ok := e.(*ast.BasicLit)
	return ok
}
