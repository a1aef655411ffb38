package history

import (
	"strings"
	"testing"
)

func TestCheckSubscriptions(t *testing.T) {
	publish := func(value string) step { return step{kind: stepPublish, key: "ch", value: value, version: 1} }
	for _, c := range []struct {
		received string
		degraded bool
		want     Kind
	}{
		{"a b c d", false, ""},
		{"a b c d unknown", false, ""},
		{"a b c", false, MissedMessage},
		{"a b c", true, ""},
		{"a b d c", false, MessageOrder},
		{"a b d c", true, ""},
		{"b a c d", true, MessageOrder},
		{"a c b d", true, MessageOrder},
		{"a b c d d", true, Duplicate},
		{"refused a b c d", true, AbortedRead},
		{"a b c d e", true, Garbage},
	} {
		b := builder{History{Workloads: []Workload{PubSub}}}
		b.add(NotExecuted, publish("refused"))
		b.add(Unknown, publish("unknown"))
		b.done(publish("a"), publish("b"))
		b.done(publish("c"))
		b.done(publish("d")).Addr = "another node"
		b.Subscriptions = []*Subscription{{From: -1, Until: 100, Messages: strings.Fields(c.received)}}
		var got Kind
		if anomalies := b.Check(CheckOptions{Degraded: func(*Op) bool { return c.degraded }}); len(anomalies) > 0 {
			got = anomalies[0].Kind
		}
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
