package control

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// Before a node is removed, the operator must hear of every disk that may still have its data.
func TestBeforeRemoval(t *testing.T) {
	topo := &topology.Topology{Members: make([]topology.Member, 3)}
	for i, name := range []string{"a", "b", "c"} {
		m := &topo.Members[i]
		m.Number, m.IncarnationID = topology.MemberNumber(i+1), topology.IncarnationID(i+1)
		m.Name, m.State = name, topology.Down
	}
	topo.Members[0].InSync, topo.Members[1].DiskID = []topology.Replica{{Member: 2, IncarnationID: 2}}, 1
	st := StatusOf(topo)
	for i, want := range []string{"before you have restarted b", "Restart b instead", ""} {
		if got := st.BeforeRemoval(&st.Nodes[i]); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", st.Nodes[i].Name, got, want)
		}
	}
}
