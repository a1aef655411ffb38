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

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/node/control"
)

// survivingData returns the number of keys and shards held by the node that reported st, as a primary or as a replica.
func survivingData(st *control.ClusterStatus) (keys int64, shards int) {
	for i := range st.Nodes {
		if n := &st.Nodes[i]; n.Number == st.Self || slices.Contains(n.InSync, st.Self) {
			keys, shards = keys+n.Keys, shards+n.Shards
		}
	}
	return keys, shards
}

// TestClusterRecoversFromQuorumLoss kills two of three nodes and runs TROUPE RECOVER on the survivor. The survivor must
// keep its own keys and the keys that it replicates. The other two nodes then rejoin without data.
func TestClusterRecoversFromQuorumLoss(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startCluster(t, 3, "--shards", "16")
	c.expectedError = "data lost"
	survivor := c.nodes[2]
	const keys = 300
	for i := range keys {
		survivor.mustDo("SET", fmt.Sprint("key", i), "v")
	}
	c.awaitInSync(c.nodes...)
	survivorKeys, shards := int64(0), 0
	c.await("key counts from all nodes", func() string {
		st, all := survivor.mustStatus(), int64(0)
		for i := range st.Nodes {
			all += max(0, st.Nodes[i].Keys)
		}
		survivorKeys, shards = survivingData(st)
		if all != keys {
			return fmt.Sprint(all)
		}
		return ""
	})
	if v, err := survivor.do("TROUPE", "RECOVER", "YES"); err != nil ||
		!strings.Contains(string(v.Text), "nothing to recover") {
		t.Errorf("RECOVER on a healthy cluster: %s, %v", v.Text, err)
	}
	c.nodes[0].kill()
	c.nodes[1].kill()
	c.await("the loss of quorum", func() string {
		if m := survivor.mustStatus().Missing; m == nil || len(m.Nodes) != 2 {
			return fmt.Sprintf("%+v", m)
		} else if m.Keys < 0 || m.Keys > keys-survivorKeys {
			// The count is from the last report, which may be out of date.
			t.Errorf("%d keys are reported missing, but the cluster has %d keys and this node holds %d",
				m.Keys, keys, survivorKeys)
		}
		return ""
	})
	if v, err := survivor.do("TROUPE", "RECOVER"); err != nil || !strings.Contains(string(v.Text),
		fmt.Sprintf(" keys in %d shards, which will be permanently lost", 16-shards)) {
		t.Errorf("without YES: %s, %v", v.Text, err)
	}
	survivor.mustDo("TROUPE", "RECOVER", "YES")
	c.await("all shards to be available", func() string {
		if st := survivor.mustStatus(); slices.ContainsFunc(st.Shards, func(s control.ShardStatus) bool {
			return !s.Up
		}) {
			return "some shards are unavailable"
		}
		return ""
	})
	if got := survivor.mustDo("DBSIZE"); got != strconv.FormatInt(survivorKeys, 10) {
		t.Errorf("%s keys remain, want %d", got, survivorKeys)
	}
	c.nodes[0].start()
	c.nodes[1].start()
	c.awaitBalanced(c.nodes...)
	if got := c.nodes[0].mustDo("DBSIZE"); got != strconv.FormatInt(survivorKeys, 10) {
		t.Errorf("%s keys after the other nodes rejoined, want %d", got, survivorKeys)
	}
}

// TestClusterRecoversWithUncommittedWrites kills two of three nodes while the survivor has writes that no replica has
// acknowledged. The survivor must still report its status and accept TROUPE RECOVER.
func TestClusterRecoversWithUncommittedWrites(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startCluster(t, 3)
	c.expectedError = "data lost"
	survivor := c.nodes[2]
	c.awaitInSync(c.nodes...)
	c.nodes[0].signal(syscall.SIGSTOP)
	c.nodes[1].signal(syscall.SIGSTOP)
	var writers sync.WaitGroup
	for i := range 32 { // the survivor is the primary for some of these keys
		writers.Go(func() { _, _ = survivor.do("SET", fmt.Sprint("key", i), "v") })
	}
	writers.Wait()
	c.nodes[0].kill()
	c.nodes[1].kill()
	c.await("the loss of quorum", func() string {
		if m := survivor.mustStatus().Missing; m == nil || len(m.Nodes) != 2 {
			return fmt.Sprintf("%+v", m)
		}
		return ""
	})
	survivor.mustDo("TROUPE", "RECOVER", "YES")
	c.await("writes to be accepted", func() string {
		if v, err := survivor.do("MSET", "a", "1", "b", "2", "c", "3"); err != nil || string(v.Text) != "OK" {
			return fmt.Sprint(string(v.Text), err)
		}
		return ""
	})
}

// TestClusterRecoversDuringStartup kills all nodes and restarts only one. That node must report which nodes it is
// waiting for and, after TROUPE RECOVER, serve the keys on its disk. When the other nodes return, they must move their
// old data to a data-set-aside directory.
func TestClusterRecoversDuringStartup(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startWithDirs(t, 3)
	c.expectedError = "data lost"
	const keys = 500
	populate(t, c.nodes[0], keys)
	survivor := c.nodes[2]
	c.awaitInSync(c.nodes...)
	survivorKeys := ""
	c.await("key counts from all nodes", func() string {
		st, all := survivor.mustStatus(), int64(0)
		for i := range st.Nodes {
			all += max(0, st.Nodes[i].Keys)
		}
		count, _ := survivingData(st)
		survivorKeys = fmt.Sprint(count)
		if all != keys {
			return fmt.Sprint(all)
		}
		return ""
	})
	for _, n := range c.nodes {
		n.kill()
	}
	survivor.start()
	c.await("the node to respond", func() string {
		v, err := survivor.do("TROUPE", "RECOVER")
		if err != nil || !strings.Contains(string(v.Text), "which will be permanently lost") {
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
	if got := survivor.mustDo("DBSIZE"); got != survivorKeys {
		t.Errorf("%s keys remain, want %s", got, survivorKeys)
	}
	c.start(c.nodes[:2]...)
	c.awaitBalanced(c.nodes...)
	if got := c.nodes[0].mustDo("DBSIZE"); got != survivorKeys {
		t.Errorf("%s keys after the other nodes rejoined, want %s", got, survivorKeys)
	}
	for _, n := range c.nodes[:2] {
		if setAside, err := filepath.Glob(filepath.Join(n.dir, "data-set-aside-*")); err != nil || len(setAside) != 1 {
			t.Errorf("%s set aside %v, want one directory: %v", n.name, setAside, err)
		}
	}
}
