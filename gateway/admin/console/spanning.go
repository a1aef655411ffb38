package console

import (
	"net/http"
	"slices"
	"strings"

	"github.com/troupedb/troupe/gateway/node/stats"
)

// handleSpanning sends the rates of the calls whose keys span nodes, highest first. It omits the groups with a prefix
// that the user may not read.
func (c *Console) handleSpanning(w http.ResponseWriter, r *http.Request) {
	scope, nodes := c.scopeOf(r), c.watcher.gather(r.Context(), 1, c.now().Unix(), "COMMANDS")
	isHidden := func(prefix string) bool {
		return prefix == stats.AnyPrefix || !scope.MayRead([]byte(strings.TrimSuffix(prefix, "*")))
	}
	groups := slices.DeleteFunc(stats.SumSpanning(nodes), func(g stats.SpanningRate) bool {
		return !scope.MayReadAll() && slices.ContainsFunc(strings.Fields(g.Prefixes), isHidden)
	})
	writeJSON(w, struct {
		Groups     []stats.SpanningRate `json:"groups"`
		Restricted bool                 `json:"restricted"` // the user may not read all keys
		Partial    bool                 `json:"partial"`    // a node did not respond
	}{groups, !scope.MayReadAll(), len(nodes) <= len(c.cfg.Peers.Peers())})
}
