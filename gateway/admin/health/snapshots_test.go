package health

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// A plain import deletes all other keys, so it is offered only for the latest complete successor of the loaded file.
func TestPlainImportIsOfferedForNewerSnapshot(t *testing.T) {
	detail := checkUnloadedSnapshots(&Cluster{
		Status: &control.ClusterStatus{Nodes: []control.NodeStatus{{Number: 1}}},
		Nodes: []stats.NodeReport{{Number: 1, Vitals: stats.Vitals{Unloaded: []stats.SnapshotFile{
			{Path: "/earlier", Modified: 1, Newer: true},
			{Path: "/latest", Modified: 2, Newer: true},
			{Path: "/partial", Modified: 3, Newer: true, Partial: true},
			{Path: "/unrelated", Modified: 4},
		}}}},
	}).Detail
	if strings.Count(detail, "`troupe import /") != 1 || !strings.Contains(detail, "`troupe import /latest`") ||
		strings.Count(detail, "`troupe restore --merge /") != 4 || !strings.Contains(detail, "move the file out") {
		t.Error(detail)
	}
}
