package health

import (
	"testing"

	"github.com/troupedb/troupe/gateway/stats"
)

// The report of the node that runs the import takes precedence, and the switch is offered only after a check found no
// differences.
func TestImportOffersItsNextStep(t *testing.T) {
	for _, c := range []struct {
		known stats.Import
		level Level
		cure  string
	}{
		{stats.Import{}, OK, ""},
		{stats.Import{Following: true}, OK, "TROUPE IMPORT CHECK"},
		{stats.Import{Following: true, Checking: true}, OK, ""},
		{stats.Import{Following: true, Equal: true}, OK, "TROUPE IMPORT SWITCH"},
		{stats.Import{Following: true, Problem: "keys differ"}, Warn, "TROUPE IMPORT STOP"},
	} {
		c.known.Local = true
		other := stats.Node{Vitals: stats.Vitals{Import: &stats.Import{Following: true}}}
		f := checkImport(&Cluster{Nodes: []stats.Node{other, {Vitals: stats.Vitals{Import: &c.known}}, other}})
		if f.Level != c.level || f.Action != c.cure {
			t.Errorf("%+v: %+v", c.known, f)
		}
	}
}
