package health

import (
	"testing"

	"github.com/troupedb/troupe/gateway/figures"
)

// TestImportOffersItsNextStep: what the node that runs the import says counts, and only equal keys lead to the switch.
func TestImportOffersItsNextStep(t *testing.T) {
	for _, c := range []struct {
		known figures.Import
		level Level
		cure  string
	}{
		{figures.Import{}, OK, ""},
		{figures.Import{Following: true}, OK, "TROUPE IMPORT CHECK"},
		{figures.Import{Following: true, Checking: true}, OK, ""},
		{figures.Import{Following: true, Equal: true}, OK, "TROUPE IMPORT SWITCH"},
		{figures.Import{Following: true, Problem: "keys differ"}, Warn, "TROUPE IMPORT STOP"},
	} {
		c.known.Local = true
		other := figures.Node{Vitals: figures.Vitals{Import: &figures.Import{Following: true}}}
		f := checkImport(&Cluster{Nodes: []figures.Node{other, {Vitals: figures.Vitals{Import: &c.known}}, other}})
		if f.Level != c.level || f.Action != c.cure {
			t.Errorf("%+v: %+v", c.known, f)
		}
	}
}
