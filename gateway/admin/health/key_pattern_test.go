package health

import (
	"bytes"
	"strings"
	"testing"

	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

func TestKeyPatternIsSuggested(t *testing.T) {
	const now, minute = 6_000_000, 60_000
	for keys, want := range map[string]string{
		"bull:mail:wait bull:mail: bull:mail:id": "'bull:*:'",
		"app:user:7:name app:user:7:mail":        "'app:*:*:'",
		"user:1 user:2":                          "",
		"bull:mail:wait bull:video:wait":         "",
		"bull:q:{a} bull:q:{b}":                  "",
		"it's:q:a it's:q:b":                      "",
	} {
		c := &Cluster{Status: &control.ClusterStatus{}, Nodes: make([]stats.NodeReport, 2)}
		var calls stats.SpanningCalls
		calls.Add(68*60/2, "eval", true, bytes.Fields([]byte(keys)), nil, now) // Two nodes share 68 calls a second.
		if c.Nodes[0].Vitals.Spanning = calls.Top(nil, now); checkKeyPattern(c) != nil {
			t.Errorf("%s: the calls of one node are enough", keys)
		}
		c.Nodes[1].Vitals.Spanning = calls.Top(nil, now+minute)
		command := "`troupe cluster key-pattern add " + want + " --rename-keys`"
		if f := checkKeyPattern(c); (f == nil) != (want == "") || f != nil && !strings.Contains(f.Detail, command) {
			t.Errorf("%s: got %+v, want the pattern %s", keys, f, want)
		}
		if top := calls.Top(nil, now+2*minute); top.Rate != 0 {
			t.Errorf("%s: %+v is still reported after two minutes", keys, top)
		}
	}
}
