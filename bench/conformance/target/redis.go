package target

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/redistest"
)

// The releases of Redis that tests use. The second is the oracle. The first tests interoperation with an old server.
const (
	RedisVersion  = "7.0.15"
	Redis8Version = "8.8.0"
)

// ValkeyVersion is the release of Valkey that is the oracle for what Valkey has added to Redis.
const ValkeyVersion = "9.1.0"

// StartRedis runs redis-server without persistence on a free loopback port, with args appended to its command line. If
// RedisVersion is not installed, it skips or fails the test; see redistest.Require.
func StartRedis(t testing.TB, args ...string) *Server {
	t.Helper()
	bin, missing := findRedis()
	redistest.Require(t, missing)
	return StartServer(t, bin, args...)
}

// These environment variables hold the paths of the newer servers. They are not looked up on PATH, because both
// packages install a program named redis-server.
const (
	Redis8Env = "TROUPE_REDIS8_SERVER" // redis-server 8.8
	ValkeyEnv = "TROUPE_VALKEY_SERVER" // valkey-server 9.1
)

// StartRedis8 runs the Redis 8.8 binary at TROUPE_REDIS8_SERVER, with the same options as StartRedis.
func StartRedis8(t testing.TB, args ...string) *Server {
	t.Helper()
	return StartServer(t, serverFromEnv(t, Redis8Env, "8.8"), args...)
}

// ModulesEnv names the variable that lists the files of RedisJSON, RedisBloom and RedisTimeSeries 8.8.0, separated like
// PATH.
const ModulesEnv = "TROUPE_REDIS8_MODULES"

// StartRedis8WithModules is like StartRedis8, and loads the modules in ModulesEnv. If there are none, it skips the test
// even in CI, because no package contains them.
func StartRedis8WithModules(t testing.TB, args ...string) *Server {
	t.Helper()
	modules := filepath.SplitList(os.Getenv(ModulesEnv))
	if len(modules) == 0 {
		t.Skip(ModulesEnv + " is not set")
	}
	for _, module := range modules {
		args = append(args, "--loadmodule", module)
	}
	return StartRedis8(t, args...)
}

// StartValkey runs the Valkey 9.1 binary at TROUPE_VALKEY_SERVER, with the same options as StartRedis.
func StartValkey(t testing.TB, args ...string) *Server {
	t.Helper()
	return StartServer(t, serverFromEnv(t, ValkeyEnv, "9.1"), args...)
}

// serverFromEnv returns the binary path from an environment variable, after checking that the binary reports the given
// release.
func serverFromEnv(t testing.TB, variable, release string) string {
	t.Helper()
	bin := os.Getenv(variable)
	missing := ""
	if bin == "" {
		missing = variable + " is not set; it must point to a server binary, version " + release
	}
	redistest.Require(t, missing)
	if out, err := exec.Command(bin, "--version").CombinedOutput(); !strings.Contains(string(out), "v="+release+".") {
		t.Fatalf("%s=%s is not server version %s: %s %v", variable, bin, release, out, err)
	}
	return bin
}

// StartServer runs the Redis or Valkey binary at bin, with the same options as StartRedis.
func StartServer(t testing.TB, bin string, args ...string) *Server {
	t.Helper()
	port := freePort(t)
	// Set the cluster bus port explicitly, because the default one might not be free.
	base := []string{"--port", strconv.Itoa(port), "--cluster-port", strconv.Itoa(freePort(t)), "--bind", "127.0.0.1",
		"--save", "", "--appendonly", "no"}
	// A config file must be the first argument. It replaces all the default flags except --port.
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
