package clustercmd

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/troupe/internal/clustercmd/statustest"
	"github.com/troupedb/troupe/gateway/node/control"
)

func TestRecoveryPrompt(t *testing.T) {
	st := statustest.ThreeNodeStatus()
	st.Self = st.Nodes[0].Number
	self, gone := []string{st.Nodes[0].Name}, []string{"c"}
	newest := &control.Survivor{Name: "b", Host: "b.test", ClientPort: 7}
	for _, tc := range []struct {
		missing control.MissingStatus
		refused bool
		want    string
	}{
		{control.MissingStatus{Nodes: gone}, false, "`troupe restore URL --at TIME --merge`"},
		{control.MissingStatus{Nodes: gone, Newest: newest}, false, "b has a newer catalog"},
		{control.MissingStatus{WithoutCatalog: gone}, false, "Nodes without a catalog: c."},
		{control.MissingStatus{WithoutCatalog: self, Newest: newest}, true, "recover --host b.test --port 7`"},
		{control.MissingStatus{Nodes: gone, Refusal: "no data node"}, true, "no data node"},
		{control.MissingStatus{}, true, "no node is missing"},
	} {
		st.Missing = &tc.missing
		text, err := recoveryPrompt(st)
		if err != nil {
			text = err.Error()
		}
		if (err != nil) != tc.refused || !strings.Contains(text, tc.want) {
			t.Errorf("%+v: %q, %v", tc.missing, text, err)
		}
	}
}
