package stats

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/slot"
)

func TestSpanningGroups(t *testing.T) {
	inForce, err := topology.NewKeyPatterns("deep:*:*:")
	if err != nil {
		t.Fatal(err)
	}
	for keys, want := range map[string]SpanningGroup{
		"bull:mail:wait bull:mail:42": {Prefixes: "bull:*", Pattern: "bull:*:"},
		"user:7:item:1 user:7:item:2": {Prefixes: "user:*", Pattern: "user:*:*:"},
		"user:7:a{ user:7:b{}":        {Prefixes: "user:*", Pattern: "user:*:"},
		"user:1:name user:12:name":    {Prefixes: "user:*", Obstacle: obstacleTooBroad},
		"app:user:1 app:user:2":       {Prefixes: "app:*", Obstacle: obstacleTooBroad},
		"user:1 cart:1 user:2":        {Prefixes: "cart:* user:*", Obstacle: obstacleUnrelated},
		"a:1 b:1 c:1 d:1":             {Prefixes: "*", Obstacle: obstacleUnrelated},
		"user:1 plain \xff:1":         {Prefixes: "* user:*", Obstacle: obstacleUnrelated},
		"q:x:{a} q:x:{b}":             {Prefixes: "q:*", Obstacle: obstacleHashTags},
		"it's:q:a it's:q:b":           {Prefixes: "it's:*", Obstacle: obstacleSyntax},
		"deep:x:a:key deep:x:b:key":   {Prefixes: "deep:*", Obstacle: obstacleShadowed},
	} {
		var calls SpanningCalls
		calls.Add(1, "", false, bytes.Fields([]byte(keys)), inForce, 0)
		if got := calls.Rates(inForce, 0); len(got) != 1 || got[0].SpanningGroup != want {
			t.Errorf("%q: got %+v, want %+v", keys, got, want)
		}
		if want.Pattern == "" {
			continue
		}
		added, err := topology.NewKeyPatterns(want.Pattern)
		if a, b, _ := bytes.Cut([]byte(keys), []byte(" ")); err != nil || slot.Under(added, a) != slot.Under(added, b) {
			t.Errorf("%q: the pattern does not give the keys one slot: %v", keys, err)
		}
	}
}

// TestSpanningRates checks that the groups are limited without losing calls or suggestions, that rates decay, and that
// a group disappears once its pattern is in force.
func TestSpanningRates(t *testing.T) {
	const samples, weight = 600, 16
	var calls SpanningCalls
	for i := range samples - 1 {
		calls.Add(weight, "mget", false, bytes.Fields(fmt.Appendf(nil, "a%d:x b:x", i)), nil, 0)
	}
	calls.Add(weight, "eval", true, bytes.Fields([]byte("bull:q:a bull:q:b")), nil, 0)
	added, err := topology.NewKeyPatterns("bull:*:")
	if err != nil {
		t.Fatal(err)
	}
	if before, after := calls.Top(nil, 0), calls.Top(added, 0); before.Pattern != "bull:*:" || after.Rate != 0 {
		t.Errorf("the suggestion is %+v before the pattern is added, and %+v afterwards", before, after)
	}
	rates, total := calls.Rates(nil, spanningPeriodMillis*3/2), 0.0
	for _, r := range rates {
		total += r.Rate
	}
	if want := samples * weight / 60 / 2; len(rates) != maxSpanningGroups+2 || int(total+0.5) != want {
		t.Errorf("half a minute later, %d groups have %v calls per second, want %d", len(rates), total, want)
	}
}
