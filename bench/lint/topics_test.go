package lint

import (
	"go/ast"
	"go/types"
	"testing"
)

// TestTopicsAreUnique verifies that no two peer.Topic constants have the same value.
func TestTopicsAreUnique(t *testing.T) {
	found := map[string]string{}
	for _, s := range sources(t) {
		if s.isTest() {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			spec, ok := n.(*ast.ValueSpec)
			if !ok || spec.Type == nil {
				return true
			}
			name := types.ExprString(spec.Type)
			if name != "peer.Topic" && (name != "Topic" || s.dir() != "gateway/peer") {
				return true
			}
			for _, v := range spec.Values {
				topic, at := types.ExprString(v), s.position(v.Pos())
				if other := found[topic]; other != "" {
					t.Errorf("%s: topic %s is also declared at %s", at, topic, other)
				}
				found[topic] = at
			}
			return true
		})
	}
	if len(found) < 5 {
		t.Errorf("only %d topics were found", len(found))
	}
}
