package health

import (
	"testing"
	"time"
)

func TestClockSkew(t *testing.T) {
	const requested = 100_000
	for name, test := range map[string]struct {
		at, received int64 // of the second node's report; the others are immediate and correct
		want         string
	}{
		"ahead":        {requested + 3000, requested + 10, "The clock of b is 3s ahead of that of a."},
		"behind":       {requested - 1500, requested + 10, "The clock of a is 1.5s ahead of that of b."},
		"within limit": {requested + 900, requested + 10, ""},
		"slow reply":   {requested + 3000, requested + 3010, ""},
	} {
		t.Run(name, func(t *testing.T) {
			c := reporting(threeNodeStatus(2))
			c.Nodes[1].At = test.at
			c.Nodes[1].Received(time.UnixMilli(requested), time.UnixMilli(test.received))
			got := ""
			if f := checkClocks(c); f != nil {
				got = f.Summary
			}
			if got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
