package robustness

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
)

// cliCommand returns a troupe CLI command that connects to the node.
func (n *node) cliCommand(args ...string) *exec.Cmd {
	return exec.Command(n.cmd.Path, append(args, "--port", strconv.Itoa(n.port))...)
}

// TestBackup checks that an RDB file that is saved under write load is point-in-time consistent. Both redis-server and
// an empty cluster of a different size must be able to load it.
func TestBackup(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	c, chain, dir := startReplicated(t, 3), &causalChain{t: t}, t.TempDir()
	run := func(n *node, command, name, want string, succeeds bool) {
		t.Helper()
		out, err := n.cliCommand(command, filepath.Join(dir, name)).CombinedOutput()
		if !strings.Contains(string(out), want) || (err == nil) != succeeds {
			t.Fatalf("%s printed %q and returned %v; want output that contains %q", command, out, err, want)
		}
	}
	stop := chain.start(c.nodes...)
	defer stop()
	chain.awaitProgress(c)
	before := chain.acked.Load()
	run(c.nodes[1], "backup", "dump.rdb", "Saved 60 keys", true)
	stop()
	whole, err := os.ReadFile(filepath.Join(dir, "dump.rdb"))
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "truncated.rdb"), whole[:len(whole)-1], 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	empty := startCluster(t, 1).nodes[0]
	run(c.nodes[0], "restore", "dump.rdb", "the cluster is not empty", false)
	run(empty, "restore", "truncated.rdb", "the cluster's data is unchanged", false)
	run(empty, "restore", "dump.rdb", "Restored 60 keys", true)
	step := chain.checkConsistent(empty.client(1))
	peer := redis.NewClient(&redis.Options{Addr: target.StartRedis(t, "--dir", dir, "--dbfilename", "dump.rdb").Addr})
	defer peer.Close()
	if redisStep := chain.checkConsistent(peer); step < before || redisStep != step {
		t.Errorf("step %d was acknowledged before the backup, but the backup restores to step %d in Troupe and "+
			"step %d in redis-server", before, step, redisStep)
	}
}

func TestMergeOnClusterModePort(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	const shards = 4
	n := startCluster(t, 2, "--shards", strconv.Itoa(shards)).nodes[0]
	run := func(addr, want string, args ...string) {
		t.Helper()
		host, port, _ := net.SplitHostPort(addr)
		p := launch(t, nil, append(args, "--host", host, "--port", port)...)
		if code := p.exitCode(t); code != 0 || !strings.Contains(p.stdout.String(), want) {
			t.Fatalf("%v exited with %d, want %q:\n%s%s", args, code, want, p.stdout.String(), p.stderr.String())
		}
	}
	for i := range shards {
		n.mustDo("SET", keyInShard("k", i, shards), "v")
	}
	file := filepath.Join(t.TempDir(), "dump.rdb")
	run(n.addr(), "Saved 4 keys", "backup", file)
	n.mustDo("FLUSHALL")
	run(n.clusterModeAddr(), "would add 4 keys", "restore", file, "--merge", "--dry-run")
	run(n.clusterModeAddr(), "Added 4 keys", "restore", file, "--merge")
	run(n.clusterModeAddr(), "Wrote 4 keys", "restore", file, "--match", "*k*", "--overwrite", "--yes")
}
