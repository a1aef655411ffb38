package health

import (
	"testing"

	"github.com/troupedb/troupe/gateway/node/stats"
)

// TestImportOffersItsNextStep checks that the importing node's report takes precedence, and that the switch is
// suggested only after a check has found no differences.
func TestImportOffersItsNextStep(t *testing.T) {
	for _, c := range []struct {
		report stats.Import
		level  Level
		action string
	}{
		{stats.Import{}, OK, ""},
		{stats.Import{Following: true}, OK, "TROUPE IMPORT CHECK"},
		{stats.Import{Following: true, Checking: true}, OK, ""},
		{stats.Import{Following: true, Equal: true}, OK, "TROUPE IMPORT SWITCH"},
		{stats.Import{Following: true, Problem: "keys differ"}, Warn, "TROUPE IMPORT STOP"},
		{stats.Import{Loading: true, Problem: "the node is unavailable"}, Critical, ""},
	} {
		c.report.Local = true
		other := stats.NodeReport{Vitals: stats.Vitals{Import: &stats.Import{Following: true}}}
		f := checkImport(&Cluster{Nodes: []stats.NodeReport{other, {Vitals: stats.Vitals{Import: &c.report}}, other}})
		if f.Level != c.level || commands(f) != c.action {
			t.Errorf("%+v: %+v", c.report, f)
		}
	}
}
