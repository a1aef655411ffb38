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
	"github.com/troupedb/troupe/bench/slowtest"
)

// requireClientsEnv names the variable that, when set to 1, makes a missing third-party client a test failure.
const requireClientsEnv = "TROUPE_REQUIRE_CLIENTS"

// npmPackages lists the packages that the Node.js scripts use.
var npmPackages = []string{
	"ioredis@5.9.2", "socket.io@4.8.4", "@socket.io/redis-adapter@8.3.0", "redis@6.4.0", "bullmq@6.7.12",
}

// npmDir is the directory that holds the npm packages. The first test that needs them installs them, and TestMain
// removes the directory.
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
	args := append([]string{"install", "--prefer-offline", "--no-audit", "--no-fund", "--ignore-scripts", "--prefix",
		f.path}, npmPackages...)
	if out, err := exec.CommandContext(ctx, "npm", args...).CombinedOutput(); err != nil {
		f.err = fmt.Errorf("npm install %v: %w %s", npmPackages, err, out)
	}
}

// pythonModules maps a Python script to the module that it needs in addition to redis-py.
var pythonModules = map[string]string{"queues_rq.py": "rq"}

// findPython returns a Python interpreter that has redis-py and any other module that script needs. It tries the
// interpreter on PATH and then Debian's.
func findPython(script string) (string, error) {
	needs := "redis.cluster"
	if extra := pythonModules[script]; extra != "" {
		needs += ", " + extra
	}
	var all error
	for _, bin := range []string{"python3", "/usr/bin/python3"} {
		out, err := exec.Command(bin, "-c", "import "+needs).CombinedOutput()
		if err == nil {
			return bin, nil
		}
		all = errors.Join(all, fmt.Errorf("%s cannot import %s: %w %s", bin, needs, err, out))
	}
	return "", all
}

// interpreter returns the interpreter for a script in testdata, and the path from which to run the script.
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
	path = filepath.Join(npmDir.path, script) // next to the installed packages
	return "node", path, os.WriteFile(path, text, 0o600)
}

// runClientScript runs a Node.js or Python script from testdata against the server at addr, and checks that it
// completes. If its client library is missing, the test is skipped, or fails if TROUPE_REQUIRE_CLIENTS=1.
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
		t.Errorf("%s did not complete: %v\n%s", script, err, out)
	}
}

// TestIORedis tests commands, pipelines, transactions, scripts, scans, subscriptions and blocking through ioredis.
func TestIORedis(t *testing.T) {
	slowtest.Nightly(t)
	onRedisAndTroupe(t, func(t *testing.T, addr string) { runClientScript(t, "ioredis.js", addr) })
}

// TestNodeRedisClientSideCaching tests node-redis with client-side caching enabled.
func TestNodeRedisClientSideCaching(t *testing.T) {
	slowtest.Nightly(t)
	onRedisAndTroupe(t, func(t *testing.T, addr string) { runClientScript(t, "node-redis-cache.js", addr) })
}

// TestNodeRedis tests pipelines and transactions that contain scripts through node-redis.
func TestNodeRedis(t *testing.T) {
	slowtest.Nightly(t)
	onRedisAndTroupe(t, func(t *testing.T, addr string) { runClientScript(t, "node-redis.js", addr) })
}

// TestJobQueues tests BullMQ and RQ with clients on different nodes and keys on arbitrary shards. It covers delays,
// repeats, priorities, limits, flows, retries and killed workers. The scripts must also pass against redis-server.
func TestJobQueues(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	cl := startCluster(t, 3)
	redisAddr := target.StartRedis8(t).Addr
	for _, script := range []string{"bullmq.js", "queues_rq.py"} {
		name, _, _ := strings.Cut(script, ".")
		t.Run(name, func(t *testing.T) {
			t.Run("redis", func(t *testing.T) { runClientScript(t, script, redisAddr) })
			t.Run("troupe", func(t *testing.T) {
				runClientScript(t, script, cl.nodes[0].addr(), strconv.Itoa(cl.nodes[1].port),
					strconv.Itoa(cl.nodes[2].port))
			})
		})
	}
}
