package robustness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// useSmallDisk gives the node a private file system of sizeMB megabytes. A file named "filler" takes up fillerMB of
// them.
func useSmallDisk(n *node, sizeMB, fillerMB int) {
	script := fmt.Sprintf(`mount -t tmpfs -o size=%dm small "$0" && head -c %dM /dev/zero >"$0/filler" && exec "$@"`,
		sizeMB, fillerMB)
	n.wrap = func(cmd *exec.Cmd) {
		path, _ := exec.LookPath("unshare")
		cmd.Args = append([]string{"unshare", "--user", "--map-root-user", "--mount", "sh", "-c", script, n.dir},
			cmd.Args...)
		cmd.Path = path
	}
}

// TestFullDisk checks that a node with a full disk rejects writes but serves reads, and accepts writes again once space
// is freed. It must not lose acknowledged writes or its cluster membership.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	if out, err := exec.Command("unshare", "--user", "--map-root-user", "--mount", "mount", "-t", "tmpfs", "x",
		t.TempDir()).CombinedOutput(); err != nil {
		t.Skipf("cannot mount a tmpfs on this machine: %v: %s", err, out)
	}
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
	if err := os.Remove(filepath.Join(fmt.Sprintf("/proc/%d/root", n.cmd.Process.Pid), n.dir, "filler")); errors.Is(err,
		os.ErrPermission) {
		t.Skip("cannot access the node's file system on this machine")
	} else if err != nil {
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
