package lint

import (
	"go/ast"
	"go/types"
	"testing"
)

// TestOnlyTheTableManagesShards checks that no other package creates a shard, changes its primary, or obtains the
// shard.Transition with which it is opened and closed.
func TestOnlyTheTableManagesShards(t *testing.T) {
	for _, s := range sources(t) {
		if s.isTest() || s.dir() == "coordinator/shardtable" || s.dir() == "shard/nodetest" {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			sel, ok := n.(*ast.SelectorExpr)
			if !ok {
				return true
			}
			name := sel.Sel.Name
			if name == "Reassign" || name == "SetRemotePrimary" || types.ExprString(sel) == "shard.Spawn" {
				t.Errorf("%s: only package shardtable may use %s", s.position(sel.Pos()), name)
			}
			return true
		})
	}
}
