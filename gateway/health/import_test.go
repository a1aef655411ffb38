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
		{figures.Import{}, Well, ""},
		{figures.Import{Follows: true}, Well, "TROUPE IMPORT CHECK"},
		{figures.Import{Follows: true, Checking: true}, Well, ""},
		{figures.Import{Follows: true, Equal: true}, Well, "TROUPE IMPORT SWITCH"},
		{figures.Import{Follows: true, Problem: "keys differ"}, Warn, "TROUPE IMPORT STOP"},
	} {
		c.known.Here = true
		other := figures.Node{Vitals: figures.Vitals{Import: &figures.Import{Follows: true}}}
		f := importing(&Cluster{Nodes: []figures.Node{other, {Vitals: figures.Vitals{Import: &c.known}}, other}})
		if f.Level != c.level || f.Cure != c.cure {
			t.Errorf("%+v: %+v", c.known, f)
		}
	}
}
