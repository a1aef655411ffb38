package robustness

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/history"
	"github.com/troupedb/troupe/bench/slowtest"
)

// useSmallDisk gives the node a private file system of sizeMB megabytes. A file named "filler" takes up fillerMB of
// them.
func useSmallDisk(n *node, sizeMB, fillerMB int) {
	t := n.c.t
	if out, err := exec.Command("unshare", "--user", "--map-root-user", "--mount", "mount", "-t", "tmpfs", "x",
		t.TempDir()).CombinedOutput(); err != nil {
		t.Skipf("cannot mount a tmpfs on this machine: %v: %s", err, out)
	}
	script := fmt.Sprintf(`mount -t tmpfs -o size=%dm small "$0" && head -c %dM /dev/zero >"$0/filler" && exec "$@"`,
		sizeMB, fillerMB)
	n.wrap = func(cmd *exec.Cmd) {
		path, _ := exec.LookPath("unshare")
		cmd.Args = append([]string{"unshare", "--user", "--map-root-user", "--mount", "sh", "-c", script, n.dir},
			cmd.Args...)
		cmd.Path = path
	}
}

// fillerOf returns the path at which the test can reach the filler of a running node.
func fillerOf(n *node) string {
	path := filepath.Join(fmt.Sprintf("/proc/%d/root", n.cmd.Process.Pid), n.dir, "filler")
	if _, err := os.Stat(path); errors.Is(err, os.ErrPermission) {
		n.c.t.Skip("cannot access the node's file system on this machine")
	}
	return path
}

// TestFullDisk checks that a node with a full disk rejects writes but serves reads, and accepts writes again once space
// is freed. It must not lose acknowledged writes or its cluster membership.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes[0]
	n.dir = t.TempDir()
	useSmallDisk(n, 96, 40)
	c.start(n)
	c.awaitBalanced(n)
	client, value := n.client(4), strings.Repeat("x", 100<<10)
	written := 0
	for ; written < 2000; written++ {
		if err := client.Set(t.Context(), fmt.Sprint("key", written), value, 0).Err(); err != nil {
			if !redis.HasErrorPrefix(err, "MISCONF") {
				t.Fatal(err)
			}
			break
		}
	}
	if written == 2000 || written < 100 {
		t.Fatalf("a 96 MB disk accepted %d writes of 100 KB", written)
	}
	for i := range written {
		if got, err := client.Get(t.Context(), fmt.Sprint("key", i)).Result(); err != nil || got != value {
			t.Fatalf("key%d: %v", i, err)
		}
	}
	if err := client.Set(t.Context(), "key", 1, 0).Err(); !redis.HasErrorPrefix(err, "MISCONF") {
		t.Errorf("write to a full disk: got %v, want MISCONF", err)
	}
	time.Sleep(3 * time.Second) // longer than a lease
	if err := client.Get(t.Context(), "key0").Err(); err != nil {
		t.Errorf("read with a full disk: %v", err)
	}
	if err := os.Remove(fillerOf(n)); err != nil {
		t.Fatal(err)
	}
	c.await("writes to be accepted", func() string {
		if err := client.Set(t.Context(), "key", 1, 0).Err(); err != nil {
			return err.Error()
		}
		return ""
	})
	if got := n.mustDo("DBSIZE"); got != fmt.Sprint(written+1) {
		t.Errorf("DBSIZE is %s, want %d", got, written+1)
	}
}

// TestFullDiskGivesUpShards fills the disk of one node in three. Its keys must accept writes again while the disk is
// still full, and the node must return once space is freed. The test logs how long the handover took.
func TestFullDiskGivesUpShards(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	const diskMB = 256
	c := newCluster(t, 3, "--replication-factor", "2")
	for _, n := range c.nodes {
		n.dir = t.TempDir()
	}
	c.expectedError = "cannot write replica to disk"
	victim, other := c.nodes[0], c.nodes[1]
	useSmallDisk(victim, diskMB, 1)
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	c.awaitInSync(c.nodes...)
	key, wl := c.keyOf(victim, "large"), c.startWorkloads(testSeed(t))
	if err := os.WriteFile(fillerOf(victim), make([]byte, diskMB<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("filling the disk: got %v, want ENOSPC", err)
	}
	filled, value := time.Now(), strings.Repeat("x", 1<<20)
	c.await("the node to give up its shards", func() string {
		if v, err := other.do("SET", key, value); string(v.Text) != "OK" {
			return fmt.Sprint(v.Format(), err)
		}
		if memberOf(other.mustStatus(), victim.name).Shards > 0 {
			return "it still has shards"
		}
		return ""
	})
	t.Logf("the node had given up its shards %.1f s after its disk filled", time.Since(filled).Seconds())
	c.await("the node to report that it is not ready", func() string {
		response, err := http.Get(fmt.Sprintf("http://%s:%d/ready", victim.host, victim.consolePort))
		if err != nil {
			return err.Error()
		}
		response.Body.Close()
		if response.StatusCode != http.StatusServiceUnavailable {
			return response.Status
		}
		return ""
	})
	if err := os.Remove(fillerOf(victim)); err != nil {
		t.Fatal(err)
	}
	c.awaitBalanced(c.nodes...)
	c.awaitInSync(c.nodes...)
	wl.checkWith(history.CheckOptions{Refusals: []string{"MISCONF"}})
}
