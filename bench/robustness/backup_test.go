package robustness

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/gateway/snapshot/backup"
)

// cliCommand returns a troupe CLI command that connects to the node.
func (n *node) cliCommand(args ...string) *exec.Cmd {
	return exec.Command(n.cmd.Path, append(args, "--port", strconv.Itoa(n.port))...)
}

// TestBackup checks that backups taken under write load are point-in-time consistent. Both redis-server and an empty
// cluster of a different size must be able to load them.
func TestBackup(t *testing.T) {
	t.Parallel()
	c, chain, dir := startReplicated(t, 3), &causalChain{t: t}, t.TempDir()
	stop := chain.start(c.nodes...)
	defer stop()
	chain.awaitProgress(c)
	before, p :=
		chain.acked.Load(), startProcess(t, c.nodes[1].cliCommand("backup", dir, "--every", "100ms", "--keep", "2"))
	c.await("four backups", func() string {
		if strings.Count(p.stdout.String(), "Saved 60 keys") < 4 {
			return "output so far: " + p.stdout.String() + p.stderr.String()
		}
		return ""
	})
	_ = p.cmd.Process.Signal(os.Interrupt)
	<-p.done
	stop()
	all, err := backup.List(dir)
	if files, _ := filepath.Glob(filepath.Join(dir, "*.rdb")); err != nil || len(all) != 2 || len(files) != 2 {
		t.Fatal(all, files, err)
	}
	restore := func(to *node, path, want string) {
		t.Helper()
		if out, err := to.cliCommand("restore", path).CombinedOutput(); !strings.Contains(string(out), want) ||
			(err == nil) != (want[0] == 'I') {
			t.Fatalf("restore printed %q and returned %v; want output that contains %q", out, err, want)
		}
	}
	empty, older := startCluster(t, 1).nodes[0], filepath.Join(dir, all[0].File)
	if err := os.Truncate(older, all[0].Bytes-1); err != nil {
		t.Fatal(err)
	}
	restore(c.nodes[0], dir, "the cluster is not empty")
	restore(empty, t.TempDir(), "is not a backup")
	restore(empty, older, "is corrupt")
	restore(empty, dir, "Imported 60 keys")
	step := chain.checkConsistent(empty.client(1))
	peer := redis.NewClient(&redis.Options{Addr: target.StartRedis(t, "--dir", dir, "--dbfilename", all[1].File).Addr})
	defer peer.Close()
	if redisStep := chain.checkConsistent(peer); step < before || redisStep != step {
		t.Errorf("step %d was acknowledged before the backup, but the backup restores to step %d in Troupe and "+
			"step %d in "+
			"redis-server", before, step, redisStep)
	}
}
