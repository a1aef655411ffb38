package target

import (
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
)

// RedisVersion is the release that goldens are recorded from and that live comparisons run against.
const RedisVersion = "7.0.15"

// requireRedisEnv set to 1 turns the absence of redis-server into a failure, as it must be in CI.
const requireRedisEnv = "TROUPE_REQUIRE_REDIS"

// StartRedis runs redis-server on a free loopback port, keeping nothing on disk, with args added to its command line.
// Without a redis-server of RedisVersion the test is skipped, or fails when TROUPE_REQUIRE_REDIS=1.
func StartRedis(t testing.TB, args ...string) *Server {
	t.Helper()
	bin, missing := findRedis()
	if missing != "" {
		skipOrFail(t, missing)
	}
	return startServer(t, bin, args)
}

// The environment variables that hold the paths of the newer servers. They are not looked up on PATH, because both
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

// serverFromEnv returns the program that an environment variable names, which must be of the given release.
func serverFromEnv(t testing.TB, variable, release string) string {
	t.Helper()
	bin := os.Getenv(variable)
	if bin == "" {
		skipOrFail(t, variable+" does not name a server of release "+release)
	}
	if out, err := exec.Command(bin, "--version").CombinedOutput(); !strings.Contains(string(out), "v="+release+".") {
		t.Fatalf("%s=%s is not a server of release %s: %s %v", variable, bin, release, out, err)
	}
	return bin
}

// skipOrFail ends a test that lacks a server.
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
	// Its port for other nodes would else be one that nobody has looked at.
	base := []string{"--port", strconv.Itoa(port), "--cluster-port", strconv.Itoa(freePort(t)), "--bind", "127.0.0.1", "--save", "", "--appendonly", "no"}
	if len(args) > 0 && strings.HasSuffix(args[0], ".conf") { // a file comes first, and says the rest
		base, args = []string{args[0], "--port", strconv.Itoa(port)}, args[1:]
	}
	cmd := exec.Command(bin, append(base, args...)...)
	cmd.Dir = t.TempDir()
	return run(t, cmd, port)
}

// findRedis returns the binary, or why there is none.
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
