package robustness

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/troupedb/troupe/gateway/session"
)

// held returns how much the node has that tells a status, with its copies.
func survivingData(st *session.ClusterStatus) (keys int64, shards int) {
	for i := range st.Nodes {
		if n := &st.Nodes[i]; n.Number == st.Self || slices.Contains(n.InSync, st.Self) {
			keys, shards = keys+n.Keys, shards+n.Shards
		}
	}
	return keys, shards
}

// TestClusterRecovered: two of three nodes are gone for good. The third one is told to go
// on without them, and has all of its keys and those of its copy; the same two join again, with nothing.
func TestClusterRecoversFromQuorumLoss(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.losesData = true
	survivor := c.nodes[2]
	const keys = 300
	for i := range keys {
		survivor.mustDo("SET", fmt.Sprint("key", i), "v")
	}
	c.awaitInSync(c.nodes...)
	own, shards := int64(0), 0
	c.await("the keys to be counted at all nodes", func() string {
		st, all := survivor.mustStatus(), int64(0)
		for i := range st.Nodes {
			all += max(0, st.Nodes[i].Keys)
		}
		own, shards = survivingData(st)
		if all != keys {
			return fmt.Sprint(all)
		}
		return ""
	})
	if v, err := survivor.do("TROUPE", "RECOVER", "YES"); err != nil || !strings.Contains(string(v.Text), "nothing to recover") {
		t.Errorf("a cluster that is well: %s, %v", v.Text, err)
	}
	c.nodes[0].kill()
	c.nodes[1].kill()
	c.await("the loss of most nodes", func() string {
		if m := survivor.mustStatus().Missing; m == nil || len(m.Nodes) != 2 {
			return fmt.Sprintf("%+v", m)
		} else if m.Keys < 0 || m.Keys > keys-own { // as it heard last, which may be a while ago
			t.Errorf("%d keys are missing, of %d this node has %d", m.Keys, keys, own)
		}
		return ""
	})
	if v, err := survivor.do("TROUPE", "RECOVER"); err != nil || !strings.Contains(string(v.Text), fmt.Sprintf(" keys in %d shards, which are lost for good", 16-shards)) {
		t.Errorf("without YES: %s, %v", v.Text, err)
	}
	survivor.mustDo("TROUPE", "RECOVER", "YES")
	c.await("all shards to be served", func() string {
		if st := survivor.mustStatus(); slices.ContainsFunc(st.Shards, func(s session.ShardStatus) bool { return !s.Up }) {
			return "some are not"
		}
		return ""
	})
	if got := survivor.mustDo("DBSIZE"); got != strconv.FormatInt(own, 10) {
		t.Errorf("%s keys are left of %d", got, own)
	}
	c.nodes[0].start()
	c.nodes[1].start()
	c.awaitBalanced(c.nodes...)
	if got := c.nodes[0].mustDo("DBSIZE"); got != strconv.FormatInt(own, 10) {
		t.Errorf("%s keys with the two that are back, of %d", got, own)
	}
}

// TestClusterRecoveredUnderWrites: the node that is left has changes that no partner has confirmed. It tells its status all
// the same, and can be told to go on.
func TestClusterRecoversWithUncommittedWrites(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.losesData = true
	survivor := c.nodes[2]
	c.awaitInSync(c.nodes...)
	c.nodes[0].signal(syscall.SIGSTOP)
	c.nodes[1].signal(syscall.SIGSTOP)
	var writers sync.WaitGroup
	for i := range 32 { // some of these keys are its own
		writers.Go(func() { _, _ = survivor.do("SET", fmt.Sprint("key", i), "v") })
	}
	writers.Wait()
	c.nodes[0].kill()
	c.nodes[1].kill()
	c.await("the loss of most nodes", func() string {
		if m := survivor.mustStatus().Missing; m == nil || len(m.Nodes) != 2 {
			return fmt.Sprintf("%+v", m)
		}
		return ""
	})
	survivor.mustDo("TROUPE", "RECOVER", "YES")
	c.await("writes to be taken", func() string {
		if v, err := survivor.do("MSET", "a", "1", "b", "2", "c", "3"); err != nil || string(v.Text) != "OK" {
			return fmt.Sprint(string(v.Text), err)
		}
		return ""
	})
}

// TestClusterRecoveredAtStart: all nodes are killed, and only one comes back. It says whom it waits for, goes on alone when
// it is told to, with the keys on its disk, and the others give up theirs when they come back after all.
func TestClusterRecoversDuringStartup(t *testing.T) {
	t.Parallel()
	c := startWithDirs(t, 3)
	c.losesData = true
	const keys = 500
	populate(t, c.nodes[0], keys)
	survivor := c.nodes[2]
	c.awaitInSync(c.nodes...)
	own := ""
	c.await("the keys to be counted at all nodes", func() string {
		st, all := survivor.mustStatus(), int64(0)
		for i := range st.Nodes {
			all += max(0, st.Nodes[i].Keys)
		}
		count, _ := survivingData(st)
		own = fmt.Sprint(count)
		if all != keys {
			return fmt.Sprint(all)
		}
		return ""
	})
	for _, n := range c.nodes {
		n.kill()
	}
	survivor.start()
	c.await("the node to answer", func() string {
		v, err := survivor.do("TROUPE", "RECOVER")
		if err != nil || !strings.Contains(string(v.Text), "which are lost for good") {
			return fmt.Sprint(string(v.Text), err)
		}
		return ""
	})
	if m := survivor.mustStatus().Missing; m == nil || !slices.Equal(m.Nodes, []string{"n1", "n2"}) {
		t.Errorf("missing: %+v", m)
	}
	if v, err := survivor.do("GET", "fill:1"); err != nil || !strings.HasPrefix(string(v.Text), "LOADING") {
		t.Errorf("GET: %s, %v", v.Text, err)
	}
	survivor.mustDo("TROUPE", "RECOVER", "YES")
	survivor.awaitStart()
	if got := survivor.mustDo("DBSIZE"); got != own {
		t.Errorf("%s keys are left of %s", got, own)
	}
	c.start(c.nodes[:2]...)
	c.awaitBalanced(c.nodes...)
	if got := c.nodes[0].mustDo("DBSIZE"); got != own {
		t.Errorf("%s keys with the two that are back, of %s", got, own)
	}
	for _, n := range c.nodes[:2] {
		if aside, err := filepath.Glob(filepath.Join(n.dir, "data-set-aside-*")); err != nil || len(aside) != 1 {
			t.Errorf("%s has moved aside %v, %v", n.name, aside, err)
		}
	}
}
