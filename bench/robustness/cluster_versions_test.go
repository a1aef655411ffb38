package robustness

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/slot"
)

// keyOf returns a key that has the given prefix and whose primary is n.
func (c *cluster) keyOf(n *node, prefix string) string {
	c.t.Helper()
	st := n.mustStatus()
	for i := range 1000 {
		key := fmt.Sprint(prefix, i)
		keySlot := int(slot.Of([]byte(key)))
		for _, s := range st.Shards {
			if s.Primary == st.Self && s.FirstSlot <= keySlot && keySlot <= s.LastSlot {
				return key
			}
		}
	}
	c.t.Fatal("found no key on the node")
	return ""
}

// TestMixedVersions runs a cluster with one node of the current version and one of a later version that supports more
// commands. A new command that involves the older node must be rejected without any effect, and must succeed once that
// node is upgraded.
func TestMixedVersions(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := newCluster(t, 2)
	older, newer := c.nodes[0], c.nodes[1]
	newer.nextVersion = true
	c.start(older, newer)
	c.awaitBalanced(older, newer)
	oldKey, nextKey := c.keyOf(older, "there"), c.keyOf(newer, "here")

	for i, n := range c.nodes { // commands that both versions support work as usual
		v := fmt.Sprint("v", i)
		n.mustDo("MSET", oldKey, v, nextKey, v)
		for _, m := range c.nodes {
			if v1, v2 := m.mustDo("GET", oldKey), m.mustDo("GET", nextKey); v1 != v || v2 != v {
				t.Errorf("%s: %s, %s, want %s", m.name, v1, v2, v)
			}
		}
		if got := n.mustDo("EVAL", "redis.call('SET', KEYS[1], 'e'); return redis.call('INCR', KEYS[2])", "2", oldKey,
			"n"); got != fmt.Sprint(i+1) {
			t.Errorf("EVAL: %s", got)
		}
		n.mustDo("CONFIG", "RESETSTAT")
		for _, key := range []string{oldKey, nextKey} {
			n.mustDo("EVAL", "return redis.call('SET', KEYS[1], 'e')", "1", key)
		}
		if !strings.Contains(n.mustDo("INFO", "stats"), "troupe_remote_rounds:0") {
			t.Errorf("%s has not delegated a script", n.name)
		}
		n.mustDo("CLIENT", "LIST")
		n.mustDo("DEL", oldKey, nextKey)
	}
	script := "redis.call('SET', KEYS[1], 'half'); return redis.call('NEXTSET', KEYS[2], 'v')"
	for _, args := range [][]string{
		{"NEXTSET", oldKey, "v"},
		{"NEXTMSET", nextKey, "v", oldKey, "v"},
		{"EVAL", script, "2", nextKey, oldKey},
		{"EVAL", script, "2", oldKey, oldKey},
		{"NEXTMSET", oldKey, "v", oldKey, "v"},
		{"NEXTCOUNT"},
		{"NEXTNODES"},
	} {
		v, err := newer.do(args...)
		if err != nil || !strings.Contains(string(v.Text), strings.TrimPrefix(string(saga.ErrUnsupported), "ERR ")) {
			t.Errorf("%q: %s, %v", args, v.Text, err)
		}
		if got := newer.mustDo("EXISTS", nextKey, oldKey); got != "0" {
			t.Errorf("%q was partially applied", args)
		}
		if args[0] == "EVAL" {
			continue // the older node would run the script up to the unknown command, as Redis does
		}
		if v, err := older.do(args...); err != nil || !strings.Contains(string(v.Text), "unknown command") {
			t.Errorf("%q on the older node: %s, %v", args, v.Text, err)
		}
	}
	newer.mustDo("NEXTSET", nextKey, "v")
	newer.mustDo("NEXTMSET", nextKey, "w")

	older.terminate()
	older.nextVersion = true
	older.start()
	older.awaitStart()
	c.awaitBalanced(older, newer)
	older.mustDo("NEXTMSET", "a", "1", "b", "2", "c", "3", "d", "4")
	if got := newer.mustDo("NEXTNODES"); got != "2" {
		t.Errorf("NEXTNODES replied %s, want 2", got)
	}
	newer.mustDo("NEXTCOUNT")
}
