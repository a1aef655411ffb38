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

// onSmallDisk makes a node have a disk of its own of so many MB, some of which a file named filler has.
func useSmallDisk(n *node, size, filler int) {
	script := fmt.Sprintf(`mount -t tmpfs -o size=%dm small "$0" && head -c %dM /dev/zero >"$0/filler" && exec "$@"`, size, filler)
	n.wrap = func(cmd *exec.Cmd) {
		path, _ := exec.LookPath("unshare")
		cmd.Args = append([]string{"unshare", "--user", "--map-root-user", "--mount", "sh", "-c", script, n.dir}, cmd.Args...)
		cmd.Path = path
	}
}

// TestSmallDisk: once the disk is full writes are refused and reads go on. When it has room again writes are taken.
// Nothing that was acknowledged is missing, and the node stays a member of its cluster.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	if out, err := exec.Command("unshare", "--user", "--map-root-user", "--mount", "mount", "-t", "tmpfs", "x", t.TempDir()).CombinedOutput(); err != nil {
		t.Skipf("this machine lets nobody mount a disk: %v: %s", err, out)
	}
	c := newCluster(t, 1)
	n := c.nodes[0]
	n.dir = t.TempDir()
	useSmallDisk(n, 96, 40)
	c.start(n)
	c.awaitBalanced(n)
	client, value := n.client(4), strings.Repeat("x", 100<<10)
	set := 0
	for ; set < 2000; set++ {
		if err := client.Set(t.Context(), fmt.Sprint("key", set), value, 0).Err(); err != nil {
			if !redis.HasErrorPrefix(err, "MISCONF") {
				t.Fatal(err)
			}
			break
		}
	}
	if set == 2000 || set < 100 {
		t.Fatalf("%d writes of 100 KB were taken on a disk of 96 MB", set)
	}
	for i := range set {
		if got, err := client.Get(t.Context(), fmt.Sprint("key", i)).Result(); err != nil || got != value {
			t.Fatalf("key%d: %v", i, err)
		}
	}
	if err := client.Set(t.Context(), "key", 1, 0).Err(); !redis.HasErrorPrefix(err, "MISCONF") {
		t.Errorf("a write on a full disk: %v", err)
	}
	time.Sleep(3 * time.Second) // longer than a lease
	if err := client.Get(t.Context(), "key0").Err(); err != nil {
		t.Errorf("the cluster does not go on: %v", err)
	}
	if err := os.Remove(filepath.Join(fmt.Sprintf("/proc/%d/root", n.cmd.Process.Pid), n.dir, "filler")); errors.Is(err, os.ErrPermission) {
		t.Skip("this machine does not let the test see the node's disk")
	} else if err != nil {
		t.Fatal(err)
	}
	c.await("writes to be taken", func() string {
		if err := client.Set(t.Context(), "key", 1, 0).Err(); err != nil {
			return err.Error()
		}
		return ""
	})
	if got := n.mustDo("DBSIZE"); got != fmt.Sprint(set+1) {
		t.Errorf("%s keys of %d", got, set+1)
	}
}
