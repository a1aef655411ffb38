package robustness

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/slot"
)

// keyOf returns a key that the node owns.
func (c *cluster) keyOf(n *node, prefix string) string {
	c.t.Helper()
	me := n.view()
	for i := range 1000 {
		key := fmt.Sprint(prefix, i)
		in := int(slot.Of([]byte(key)))
		for _, s := range me.Shards {
			if s.Primary == me.Self && s.FirstSlot <= in && in <= s.LastSlot {
				return key
			}
		}
	}
	c.t.Fatal("no key")
	return ""
}

// TestVersions: a node of this version and one of a later one, which knows more commands,
// are one cluster. What the older one does not know is refused as a whole where it is needed
// there, and goes once that is upgraded.
func TestVersions(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	old, next := c.nodes[0], c.nodes[1]
	next.build = target.BuildNext
	c.start(old, next)
	c.settle(old, next)
	there, here := c.keyOf(old, "there"), c.keyOf(next, "here")

	for i, n := range c.nodes { // what both know goes as ever
		v := fmt.Sprint("v", i)
		n.order("MSET", there, v, here, v)
		for _, m := range c.nodes {
			if v1, v2 := m.order("GET", there), m.order("GET", here); v1 != v || v2 != v {
				t.Errorf("%s: %s, %s, want %s", m.name, v1, v2, v)
			}
		}
		if got := n.order("EVAL", "redis.call('SET', KEYS[1], 'e'); return redis.call('INCR', KEYS[2])", "2", there, "n"); got != fmt.Sprint(i+1) {
			t.Errorf("EVAL: %s", got)
		}
		n.order("CLIENT", "LIST")
		n.order("DEL", there, here)
	}
	script := "redis.call('SET', KEYS[1], 'half'); return redis.call('NEXTSET', KEYS[2], 'v')"
	for _, words := range [][]string{
		{"NEXTSET", there, "v"},
		{"NEXTMSET", here, "v", there, "v"},
		{"EVAL", script, "2", here, there},
		{"NEXTCOUNT"},
		{"NEXTNODES"},
	} {
		v, err := next.ask(words...)
		if err != nil || !strings.Contains(string(v.Text), strings.TrimPrefix(string(saga.ErrUnsupported), "ERR ")) {
			t.Errorf("%q: %s, %v", words, v.Text, err)
		}
		if got := next.order("EXISTS", here, there); got != "0" {
			t.Errorf("%q was done in part", words)
		}
		if words[0] == "EVAL" {
			continue // the older one runs it until it meets the unknown command, as Redis does
		}
		if v, err := old.ask(words...); err != nil || !strings.Contains(string(v.Text), "unknown command") {
			t.Errorf("%q at the older node: %s, %v", words, v.Text, err)
		}
	}
	next.order("NEXTSET", here, "v")
	next.order("NEXTMSET", here, "w")

	old.terminate()
	old.build = target.BuildNext
	old.start()
	old.awaitStart()
	c.settle(old, next)
	old.order("NEXTMSET", "a", "1", "b", "2", "c", "3", "d", "4")
	if got := next.order("NEXTNODES"); got != "2" {
		t.Errorf("%s nodes", got)
	}
	next.order("NEXTCOUNT")
}
