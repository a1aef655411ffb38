package robustness

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
)

// requireClientsEnv set to 1 turns a missing client of another language into a failure.
const requireClientsEnv = "TROUPE_REQUIRE_CLIENTS"

// npmPackages are what the scripts for node use.
var npmPackages = []string{"ioredis@5.9.2", "socket.io@4.8.4", "@socket.io/redis-adapter@8.3.0", "redis@6.4.0", "bullmq@6.7.12"}

// npmFolder is where the packages are installed, by the first test that needs them.
// TestMain removes it.
var npmDir struct {
	once sync.Once
	path string
	err  error
}

func installPackages() {
	f := &npmDir
	if f.path, f.err = os.MkdirTemp("", "troupe-npm-"); f.err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 4*waitTimeout)
	defer cancel()
	args := append([]string{"install", "--prefer-offline", "--no-audit", "--no-fund", "--ignore-scripts", "--prefix", f.path}, npmPackages...)
	if out, err := exec.CommandContext(ctx, "npm", args...).CombinedOutput(); err != nil {
		f.err = fmt.Errorf("npm install %v: %w %s", npmPackages, err, out)
	}
}

// modules is what scripts for Python import besides the client redis-py.
var pythonModules = map[string]string{"queues_rq.py": "rq"}

// python returns a Python that has the client redis-py and what else the script needs: the
// user's own, or Debian's.
func findPython(script string) (string, error) {
	needs := "redis.cluster"
	if more := pythonModules[script]; more != "" {
		needs += ", " + more
	}
	var all error
	for _, bin := range []string{"python3", "/usr/bin/python3"} {
		out, err := exec.Command(bin, "-c", "import "+needs).CombinedOutput()
		if err == nil {
			return bin, nil
		}
		all = errors.Join(all, fmt.Errorf("%s without %s: %w %s", bin, needs, err, out))
	}
	return "", all
}

// interpreter returns what runs a script of testdata, and where the script is to be for that.
func interpreter(script string) (bin, path string, err error) {
	path = filepath.Join("testdata", script)
	if strings.HasSuffix(script, ".py") {
		bin, err = findPython(script)
		return bin, path, err
	}
	npmDir.once.Do(installPackages)
	if npmDir.err != nil {
		return "", "", npmDir.err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return "", "", err
	}
	path = filepath.Join(npmDir.path, script) // beside its packages
	return "node", path, os.WriteFile(path, text, 0o600)
}

// run runs a script of testdata, for node or Python, against the server at addr and to
// its end. Without its client the test is skipped, or fails where clients are required.
func runClientScript(t *testing.T, script, addr string, args ...string) {
	t.Helper()
	bin, path, err := interpreter(script)
	if err != nil {
		if os.Getenv(requireClientsEnv) == "1" {
			t.Fatalf("%s=1, but %v", requireClientsEnv, err)
		}
		t.Skip(err)
	}
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(testContext(t), bin, append([]string{path, port}, args...)...)
	cmd.Env = append(os.Environ(), "PYTHONDONTWRITEBYTECODE=1")
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.HasSuffix(string(out), "done\n") {
		t.Errorf("%s did not come to its end: %v\n%s", script, err, out)
	}
}

// TestIORedis: commands, pipelines, transactions, scripts, scans, subscriptions and
// blocking through ioredis.
func TestIORedis(t *testing.T) {
	onRedisAndTroupe(t, func(t *testing.T, addr string) { runClientScript(t, "ioredis.js", addr) })
}

// TestNodeRedisCaches: this client keeps copies of what it reads.
func TestNodeRedisClientSideCaching(t *testing.T) {
	onRedisAndTroupe(t, func(t *testing.T, addr string) { runClientScript(t, "node-redis-cache.js", addr) })
}

// TestNodeRedis: pipelines and transactions with scripts through node-redis.
func TestNodeRedis(t *testing.T) {
	onRedisAndTroupe(t, func(t *testing.T, addr string) { runClientScript(t, "node-redis.js", addr) })
}

// TestJobQueues: queues of jobs work with everybody at another node, and with keys that lie
// anywhere: delays, repeats, priorities, limits, flows, retries, and workers that are killed.
// The scripts hold for redis-server, too.
func TestJobQueues(t *testing.T) {
	t.Parallel()
	cl := startCluster(t, 3)
	oracle := target.StartRedis(t).Addr
	for _, script := range []string{"bullmq.js", "queues_rq.py"} {
		name, _, _ := strings.Cut(script, ".")
		t.Run(name, func(t *testing.T) {
			t.Run("redis", func(t *testing.T) { runClientScript(t, script, oracle) })
			t.Run("troupe", func(t *testing.T) {
				runClientScript(t, script, cl.nodes[0].addr(), strconv.Itoa(cl.nodes[1].port), strconv.Itoa(cl.nodes[2].port))
			})
		})
	}
}
