package clustercmd

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/control"
)

func TestSurplusPods(t *testing.T) {
	for _, c := range []struct {
		nodes string // A name may end in ! for a drained node.
		keep  int
		want  string
	}{
		{"t-0 t-2 t-3 t-10", 3, "t-3 t-10"},
		{"t-0 t-1 t-2!", 2, "t-2"},
		{"t-0 t-1! t-2", 3, "kubectl delete pod t-1"},
		{"t-0 t-1", 1, "only in the memory of t-0"},
		{"t-0 other", 1, "not named after a pod"},
	} {
		var nodes []*control.NodeStatus
		for name := range strings.FieldsSeq(c.nodes) {
			n := &control.NodeStatus{}
			n.Name = strings.TrimSuffix(name, "!")
			if n.Name != name {
				n.State = topology.Leaving.String()
			}
			nodes = append(nodes, n)
		}
		surplus, err := surplusPods(nodes, c.keep, false)
		var names []string
		for _, n := range surplus {
			names = append(names, n.Name)
		}
		if strings.Join(names, " ") != c.want && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s, keeping %d: got %v and %v, want %s", c.nodes, c.keep, names, err, c.want)
		}
	}
}
