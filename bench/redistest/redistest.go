// Package redistest runs a real redis-server for tests that compare Troupe with it.
//
// It also decides whether such a test runs. The test is skipped with -short. If the server is not installed, the test
// is skipped by default, but fails if TROUPE_REQUIRE_REDIS is set, as it is in CI.
package redistest

import (
	"bytes"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/freeport"
	"github.com/troupedb/troupe/bench/reaper"
	"github.com/troupedb/troupe/gateway/resp/client"
)

const (
	requireEnv = "TROUPE_REQUIRE_REDIS"
	// timeout bounds the server's startup and each reply. Only a failing test reaches it.
	timeout      = time.Minute
	pollInterval = 5 * time.Millisecond
)

// Require skips or fails a test that cannot run; see the package comment. missing explains why a required program is
// unavailable, and is empty if nothing is missing. Processes that start afterwards end with the test binary.
func Require(t testing.TB, missing string) {
	t.Helper()
	switch {
	case testing.Short():
		t.Skip("tests that need Redis do not run with -short")
	case missing == "":
		reaper.Start()
	case os.Getenv(requireEnv) != "":
		t.Fatalf("%s is set, but %s", requireEnv, missing)
	default:
		t.Skip(missing)
	}
}

// Program returns the path of a program that ships with Redis, such as redis-cli. It may skip the test; see Require.
func Program(t testing.TB, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	missing := ""
	if err != nil {
		missing = name + " is not installed"
	}
	Require(t, missing)
	return path
}

// Start runs redis-server without persistence until the test ends, with args appended to its command line. It returns
// the server's loopback address once the server has loaded its data. It may skip the test; see Require.
func Start(t testing.TB, args ...string) (addr string) {
	t.Helper()
	return start(t, Program(t, "redis-server"), args)
}

// Redis8Env names the environment variable that holds the path of redis-server 8.8.
const Redis8Env = "TROUPE_REDIS8_SERVER"

// Start8 is like Start for Redis 8.8.
func Start8(t testing.TB, args ...string) (addr string) {
	t.Helper()
	path, missing := os.Getenv(Redis8Env), ""
	if path == "" {
		missing = Redis8Env + " is not set"
	}
	Require(t, missing)
	return start(t, path, args)
}

func start(t testing.TB, path string, args []string) (addr string) {
	t.Helper()
	ports, err := freeport.Find(1)
	if err != nil {
		t.Fatal(err)
	}
	port, dir := strconv.Itoa(ports[0]), t.TempDir()
	logPath := filepath.Join(dir, "log")
	base := []string{"--port", port, "--bind", "127.0.0.1", "--dir", dir, "--logfile", logPath, "--save", ""}
	cmd := exec.Command(path, slices.Concat(base, args)...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		_ = cmd.Wait() // the server's log is more informative than its exit status
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-exited
		if log, err := os.ReadFile(logPath); t.Failed() && err == nil {
			t.Logf("log of redis-server:\n%s", log)
		}
	})
	addr = net.JoinHostPort("127.0.0.1", port)
	for deadline := time.After(timeout); !isReady(addr); {
		select {
		case <-exited:
			t.Fatalf("redis-server %q exited during startup", args)
		case <-deadline:
			t.Fatalf("redis-server was not ready within %v", timeout)
		case <-time.After(pollInterval):
		}
	}
	return addr
}

// isReady reports whether the server replies to PING with anything but LOADING. A NOAUTH error also counts as ready.
func isReady(addr string) bool {
	c, err := client.Dial(addr, timeout)
	if err != nil {
		return false
	}
	defer c.Close()
	v, err := c.Do(timeout, "PING")
	return err == nil && !bytes.HasPrefix(v.Text, []byte("LOADING"))
}
