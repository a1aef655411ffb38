package target

import (
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
)

// RedisVersion is the Redis release used for golden files and live comparisons.
const RedisVersion = "7.0.15"

// requireRedisEnv names the variable that, when set to 1, makes a missing redis-server a test failure. CI must set it.
const requireRedisEnv = "TROUPE_REQUIRE_REDIS"

// StartRedis runs redis-server without persistence on a free loopback port, with args appended to its command line. If
// RedisVersion is not installed, the test is skipped, or fails if TROUPE_REQUIRE_REDIS=1.
func StartRedis(t testing.TB, args ...string) *Server {
	t.Helper()
	bin, missing := findRedis()
	if missing != "" {
		skipOrFail(t, missing)
	}
	return startServer(t, bin, args)
}

// These environment variables hold the paths of the newer servers. They are not looked up on PATH, because both
// packages install a program named redis-server.
const (
	Redis8Env = "TROUPE_REDIS8_SERVER" // redis-server 8.8
	ValkeyEnv = "TROUPE_VALKEY_SERVER" // valkey-server 9.1
)

// StartRedis8 is like StartRedis, but runs the Redis 8.8 server that TROUPE_REDIS8_SERVER names.
func StartRedis8(t testing.TB, args ...string) *Server {
	t.Helper()
	return startServer(t, serverFromEnv(t, Redis8Env, "8.8"), args)
}

// StartValkey is like StartRedis, but runs the Valkey 9.1 server that TROUPE_VALKEY_SERVER names.
func StartValkey(t testing.TB, args ...string) *Server {
	t.Helper()
	return startServer(t, serverFromEnv(t, ValkeyEnv, "9.1"), args)
}

// serverFromEnv returns the binary named by an environment variable, and checks that it is the given release.
func serverFromEnv(t testing.TB, variable, release string) string {
	t.Helper()
	bin := os.Getenv(variable)
	if bin == "" {
		skipOrFail(t, variable+" is not set; it must point to a server of release "+release)
	}
	if out, err := exec.Command(bin, "--version").CombinedOutput(); !strings.Contains(string(out), "v="+release+".") {
		t.Fatalf("%s=%s is not a server of release %s: %s %v", variable, bin, release, out, err)
	}
	return bin
}

// skipOrFail skips a test whose server is missing, or fails it if TROUPE_REQUIRE_REDIS=1.
func skipOrFail(t testing.TB, reason string) {
	t.Helper()
	if os.Getenv(requireRedisEnv) == "1" {
		t.Fatalf("%s=1, but %s", requireRedisEnv, reason)
	}
	t.Skip(reason)
}

func startServer(t testing.TB, bin string, args []string) *Server {
	t.Helper()
	port := freePort(t)
	// Set the cluster bus port explicitly, because the default one might not be free.
	base := []string{"--port", strconv.Itoa(port), "--cluster-port", strconv.Itoa(freePort(t)), "--bind", "127.0.0.1", "--save", "", "--appendonly", "no"}
	// A config file must come first, and replaces the other flags.
	if len(args) > 0 && strings.HasSuffix(args[0], ".conf") {
		base, args = []string{args[0], "--port", strconv.Itoa(port)}, args[1:]
	}
	cmd := exec.Command(bin, append(base, args...)...)
	cmd.Dir = t.TempDir()
	return run(t, cmd, port)
}

// findRedis returns the path of redis-server, or the reason why it is unavailable.
func findRedis() (bin, missing string) {
	bin, err := exec.LookPath("redis-server")
	if err != nil {
		return "", "redis-server is not installed"
	}
	out, err := exec.Command(bin, "--version").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "v="+RedisVersion+" ") {
		return "", "redis-server is not version " + RedisVersion
	}
	return bin, ""
}
